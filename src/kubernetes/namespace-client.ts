/** The objects in the namespace of a release, through the official client and the pod's service account. Only the image has that package. */
import {
  ApiException,
  CoreV1Api,
  createConfiguration,
  KubeConfig,
  ServerConfiguration,
  type V1ConfigMap,
  type V1Secret,
  type V1Service,
} from '@kubernetes/client-node'
import { CodedError } from '../system/coded-error.ts'
import { messageOf } from '../system/user-error.ts'

interface Objects {
  ConfigMap: V1ConfigMap
  Secret: V1Secret
  Service: V1Service
}
export type Kind = keyof Objects

/** `Unreachable` says nothing about the object. */
export class KubernetesError extends CodedError<'NotFound' | 'Refused' | 'Unreachable'> {
  override readonly name = 'KubernetesError'
}

const RESPONSE_MS_MAX = 10_000

function connect(): CoreV1Api {
  const config = new KubeConfig()
  config.loadFromCluster()
  const configuration = createConfiguration({
    baseServer: new ServerConfiguration(config.getCurrentCluster()?.server ?? '', {}),
    authMethods: { default: config },
    // The library has no timeout of its own.
    promiseMiddleware: [
      {
        pre: async (request) => {
          request.setSignal(AbortSignal.timeout(RESPONSE_MS_MAX))
          return request
        },
        post: async (response) => response,
      },
    ],
  })
  return new CoreV1Api(configuration)
}

/** The library's message has all headers, and the response may quote a Secret. */
function toError(what: string, cause: unknown): KubernetesError {
  if (!(cause instanceof ApiException))
    return new KubernetesError('Unreachable', `Kubernetes' API does not respond (${messageOf(cause)})`, { cause })
  const reason = /reason\W+(\w+)/.exec(JSON.stringify(cause.body ?? ''))?.[1] ?? `status ${cause.code}`
  const code = cause.code === 404 ? 'NotFound' : cause.code >= 500 ? 'Unreachable' : 'Refused'
  return new KubernetesError(code, `Kubernetes cannot ${what}: ${reason}`)
}

/** All methods throw `KubernetesError`. */
export class NamespaceClient {
  readonly #api = connect()
  readonly #namespace: string

  constructor(namespace: string) {
    this.#namespace = namespace
  }

  async #call<T>(what: string, request: Promise<unknown>): Promise<T> {
    try {
      return (await request) as T
    } catch (cause) {
      throw toError(what, cause)
    }
  }

  /** @returns undefined if Kubernetes says that there is none */
  async read<K extends Kind>(kind: K, name: string): Promise<Objects[K] | undefined> {
    const request = this.#api[`readNamespaced${kind as Kind}`]({ namespace: this.#namespace, name })
    return this.#call<Objects[K]>(`read ${kind} ${name}`, request).catch((error: KubernetesError) =>
      error.code === 'NotFound' ? undefined : Promise.reject(error),
    )
  }

  async list<K extends Kind>(kind: K, labels: Readonly<Record<string, string>> = {}): Promise<Objects[K][]> {
    const labelSelector = Object.entries(labels)
      .map(([name, value]) => `${name}=${value}`)
      .join()
    const request = this.#api[`listNamespaced${kind as Kind}`]({ namespace: this.#namespace, labelSelector })
    return (await this.#call<{ items: Objects[K][] }>(`list ${kind}s`, request)).items
  }

  /** Creates an object. One with a `resourceVersion` replaces that version. */
  async write<K extends Kind>(kind: K, name: string, content: Objects[K]): Promise<void> {
    const method = content.metadata?.resourceVersion === undefined ? 'create' : 'replace'
    const body = { ...content, metadata: { ...content.metadata, name } }
    const request = this.#api[`${method}Namespaced${kind as Kind}`]({ namespace: this.#namespace, name, body })
    await this.#call(`${method} ${kind} ${name}`, request)
  }

  async delete(kind: Kind, name: string): Promise<void> {
    await this.#call(
      `delete ${kind} ${name}`,
      this.#api[`deleteNamespaced${kind}`]({ namespace: this.#namespace, name }),
    )
  }
}

export const readSecretText = ({ data }: V1Secret, key: string): string | undefined =>
  data?.[key] === undefined ? undefined : Buffer.from(data[key], 'base64').toString()

export const secretData = (texts: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString('base64')]))
