-- No page has this row, so none gets hint bits. pg_prewarm would reopen every file of the table.
\set page random(0, :scale - 1)
SELECT n FROM pages WHERE ctid = '(:page,200)';
