import { dirname, join } from 'node:path'

/** The file that says where etcd is (`system/etcd/etcd-access-file.ts`). Exists only in a region with several hosts. */
export const etcdAccessBeside = (registryFile: string): string => join(dirname(registryFile), 'peers', 'etcd.json')
