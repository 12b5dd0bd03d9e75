import { join } from 'node:path'

/** The folder in which the engines of a home are installed. */
export const enginesFolder = (home: string): string => join(home, 'engines')
