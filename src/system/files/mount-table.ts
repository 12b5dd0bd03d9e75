/** The mounted file systems, as `/proc/self/mountinfo` lists them (proc_pid_mountinfo(5)). */

export interface Mount {
  readonly id: number
  /** The device of its files, as MAJOR:MINOR. */
  readonly device: string
  /** `ext4`, `fuse.sshfs` */
  readonly type: string
  readonly source: string
  /** Options of the file system, such as `data=journal`; those of the mount point are left out. */
  readonly options: readonly string[]
}

/** Some characters, such as spaces, are written as octal numbers. */
const unescapeOctal = (text: string): string =>
  text.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)))

export function parseMountTable(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    // A dash separates the two parts, after any number of optional fields.
    const [place, system] = line.split(' - ', 2)
    const [id, , device] = place?.split(' ') ?? []
    const [type, source, options] = system?.split(' ') ?? []
    if (id === undefined || device === undefined || type === undefined || source === undefined) return []
    return [
      {
        id: Number(id),
        device,
        type,
        source: unescapeOctal(source),
        options: (options ?? '').split(',').map(unescapeOctal),
      },
    ]
  })
}

export const mountPoints = (text: string): string[] =>
  text.split('\n').flatMap((line) => line.split(' ').slice(4, 5).map(unescapeOctal))

/** The value of an option of the form NAME=VALUE. */
export function mountOption({ options }: Mount, name: string): string | undefined {
  return options.find((option) => option.startsWith(`${name}=`))?.slice(name.length + 1)
}
