/** Podman with its own storage, mounts and network, so that nothing of the machine changes. */
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { endWithUs } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { run } from './debian-root.ts'

export class Podman implements Disposable {
  readonly #socket: string
  readonly #environment: NodeJS.ProcessEnv
  /** Serves Docker's API, and holds the namespaces. */
  readonly #service: ChildProcess

  private constructor(folder: string) {
    this.#socket = join(folder, 'podman.sock')
    mkdirSync(join(folder, 'networks'), { recursive: true })
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text)
      return join(folder, name)
    }
    const storage = `[storage]\ndriver="overlay"\ngraphroot="${folder}/storage"\nrunroot="${folder}/run"\n`
    const containers = [
      '[containers]\ncgroups="disabled"\nlog_driver="k8s-file"\ndefault_ulimits=[]',
      `[network]\nnetwork_config_dir="${folder}/networks"`,
      `[engine]\nruntime="crun"\ncgroup_manager="cgroupfs"\nevents_logger="file"\ntmp_dir="${folder}/tmp"\n`,
    ].join('\n')
    this.#environment = {
      PATH: process.env.PATH,
      HOME: folder,
      CONTAINERS_STORAGE_CONF: write('storage.conf', storage),
      CONTAINERS_CONF: write('containers.conf', containers),
      DOCKER_HOST: `unix://${this.#socket}`,
    }
    const serve = [
      // crun does not run where it sees cgroups of both versions. The containers use neither.
      'umount --quiet /sys/fs/cgroup/unified 2>/dev/null',
      'ip link set lo up && exec podman system service --time 0 "$DOCKER_HOST"',
    ].join('; ')
    this.#service = endWithUs(
      spawn('unshare', ['--mount', '--net', 'sh', '-c', serve], {
        env: this.#environment,
        stdio: ['ignore', 'ignore', 'inherit'],
      }),
    )
  }

  static async start(folder: string): Promise<Podman> {
    const podman = new Podman(folder)
    const network = (pid: number | string | undefined) => readlinkSync(`/proc/${pid}/ns/net`)
    await until("Podman's socket", () => network(podman.#service.pid) !== network('self') && existsSync(podman.#socket))
    return podman
  }

  /** Runs a command in Podman's network, where ports are published. @returns its output */
  run(...command: readonly string[]): string {
    return run(['nsenter', `--target=${this.#service.pid}`, '--mount', '--net', ...command], this.#environment)
  }

  /** Runs a command in the machine's network, which reaches the registries. @returns its output */
  runOnline(...command: readonly string[]): string {
    return run(['nsenter', `--target=${this.#service.pid}`, '--mount', ...command], this.#environment)
  }

  [Symbol.dispose](): void {
    this.run('podman', 'rm', '--all', '--force', '--time', '0')
    this.#service.kill()
  }
}
