-- A select would also write the page's hint bits.
\set page random(0, :scale - 1)
SELECT pg_prewarm('pages', 'buffer', 'main', :page, :page);
