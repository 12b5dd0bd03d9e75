/**
 * The optimizers that DuckDB may use (docs/spec/columnar-copy.md#duckdbs-optimizers). Several others return wrong rows, so an entry
 * needs a gain in `npm run bench -- parallel-query`, and the long form of the random comparison.
 */
const ALLOWED = [
  // Folds constants, which only then become filters of a table scan.
  'expression_rewriter',
  // These two turn cross products into joins.
  'filter_pushdown',
  'join_order',
  // Builds a hash table from the smaller input.
  'build_side_probe_side',
  // The translation selects every part of a value, such as a string and its weights.
  'unused_columns',
]

/** The size of both inputs from which two inequalities become an IEJoin, which can crash DuckDB. No input has it. */
const IE_JOIN_ROWS_MIN = 2n ** 64n - 1n

/** Disables all other optimizers, including those that a new release adds. */
export const RESTRICT_OPTIMIZERS = `SET VARIABLE others =
    (SELECT string_agg(name) FROM duckdb_optimizers() WHERE name NOT IN ('${ALLOWED.join("', '")}'));
  SET GLOBAL disabled_optimizers = getvariable('others'); SET GLOBAL merge_join_threshold = ${IE_JOIN_ROWS_MIN}`
