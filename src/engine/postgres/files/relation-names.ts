/** The paths of tables and indexes, relative to the data directory. */

/** `16384`, `16384.1`, `16384_fsm`, `16384_vm.2`, `16384_init`, and for a temporary table `t3_16384`. */
const RELATION = /^(?:global|base\/\d+)\/(?:t\d+_)?\d+(?:_(?:fsm|vm|init))?(?:\.\d+)?$/
const RELATION_FOLDER = /^(?:global|base\/\d+)$/

export const isRelation = (path: string): boolean => RELATION.test(path)
export const isRelationFolder = (path: string): boolean => RELATION_FOLDER.test(path)
