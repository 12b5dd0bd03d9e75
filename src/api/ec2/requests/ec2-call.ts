/** One request to EC2: finds, creates and deletes the resources of the caller's account, and checks the caller's rights to them. */

import type { ControlPlane } from '../../../control/interface/control-plane.ts'
import { Network } from '../../../records/network/network.ts'
import {
  ID_PREFIXES,
  kindOfId,
  type NetworkKind,
  type NetworkResources,
  newNetworkId,
} from '../../../records/network/network-resources.ts'
import { replaceTags, type Tag, tagsOf } from '../../../records/resources/tags.ts'
import { authorize, type ConditionKeys, requestedTagKeys, taggedKeys } from '../../calls/authorization.ts'
import type { RequestContext } from '../../calls/service.ts'
import { ApiError, invalidValue, refuse } from '../../errors/api-error.ts'
import type { FormNode } from '../../query/form.ts'
import { optionalValue, parseTags } from './ec2-input.ts'
import { nodesOf, type Output, type Value } from './ec2-protocol.ts'

/** Runs in a transaction. It must check rights before anything else, with `resource`, `create`, `describe` or `authorize`. */
export type Ec2Operation = (input: FormNode, call: Ec2Call) => Output

interface KindRules {
  readonly noun: string
  /** AWS's error codes. */
  readonly notFound: string
  readonly tooMany: string
  /** The limit for an account; above AWS's default quotas. */
  readonly max: number
}

const kind = (noun: string, notFound: string, tooMany: string, max: number): KindRules => ({
  noun,
  notFound,
  tooMany,
  max,
})

const KINDS: Readonly<Record<NetworkKind, KindRules>> = {
  vpc: kind('vpc', 'InvalidVpcID.NotFound', 'VpcLimitExceeded', 100),
  subnet: kind('subnet', 'InvalidSubnetID.NotFound', 'SubnetLimitExceeded', 2500),
  'route-table': kind('route table', 'InvalidRouteTableID.NotFound', 'RouteTableLimitExceeded', 2500),
  'network-acl': kind('network ACL', 'InvalidNetworkAclID.NotFound', 'NetworkAclLimitExceeded', 2500),
  'internet-gateway': kind(
    'internet gateway',
    'InvalidInternetGatewayID.NotFound',
    'InternetGatewayLimitExceeded',
    100,
  ),
  'elastic-ip': kind('allocation', 'InvalidAllocationID.NotFound', 'AddressLimitExceeded', 250),
  natgateway: kind('NAT gateway', 'NatGatewayNotFound', 'NatGatewayLimitExceeded', 250),
  'vpc-endpoint': kind('VPC endpoint', 'InvalidVpcEndpointId.NotFound', 'VpcEndpointLimitExceeded', 2500),
  'security-group': kind('security group', 'InvalidGroup.NotFound', 'SecurityGroupLimitExceeded', 2500),
}

const TOKEN_CHARS_MAX = 64

/** Rules of security groups have ids and tags, but are stored in their group. */
export type ResourceType = NetworkKind | 'security-group-rule'

export const typeOfId = (id: string): ResourceType | undefined =>
  id.startsWith('sgr-') ? 'security-group-rule' : kindOfId(id)

export const dependencyViolation = (id: string, user: string): ApiError =>
  new ApiError('DependencyViolation', 400, `resource ${id} has a dependent object: ${user}`)

export function checkSameVpc(vpc: string, other: { readonly id: string; readonly vpc: string | null }): void {
  if (other.vpc !== vpc) throw invalidValue(`${other.id} does not belong to the network ${vpc}`)
}

export class Ec2Call {
  readonly plane: ControlPlane
  readonly network: Network
  readonly nowMs: number
  readonly #context: RequestContext
  readonly #operation: string
  readonly #input: FormNode

  constructor(context: RequestContext, operation: string, input: FormNode) {
    this.plane = context.plane
    this.network = new Network(context.plane)
    this.nowMs = context.nowMs
    this.#context = context
    this.#operation = operation
    this.#input = input
  }

  arn(id: string, type = typeOfId(id)): string {
    return `arn:aws:ec2:${this.plane.region}:${this.plane.account}:${type}/${id}`
  }

  tags(id: string): readonly Tag[] {
    return tagsOf(this.plane.database, this.arn(id))
  }

  showTags(id: string): Value {
    return this.tags(id).map(({ key, value }) => ({ key, value }))
  }

  /** @param id undefined: the operation concerns no single resource @throws ApiError `AccessDenied` */
  authorize(id?: string, keys: ConditionKeys = {}): void {
    const type = id === undefined ? undefined : typeOfId(id)
    const action = `ec2:${this.#operation}`
    if (id === undefined || type === undefined) authorize(this.#context, { action, resource: '*', keys })
    else {
      const all = { ...taggedKeys('ec2:ResourceTag', this.tags(id)), ...this.#vpcKey(id), ...keys }
      authorize(this.#context, { action, resource: this.arn(id), keys: all })
    }
  }

  /** @returns a resource that the operation only refers to, which needs no right */
  find<K extends NetworkKind>(kind: K, id: string): NetworkResources[K] {
    const found = this.network.find(kind, id)
    if (found === undefined) refuse(KINDS[kind].notFound, `The ${KINDS[kind].noun} '${id}' does not exist`)
    return found
  }

  /** @returns a resource that the operation acts on, if the caller may do that */
  resource<K extends NetworkKind>(kind: K, id: string): NetworkResources[K] {
    this.authorize(id)
    return this.find(kind, id)
  }

  /** Checks rights and the quota, and stores the tags of the request. @returns the id for the new resource */
  create(kind: NetworkKind): string {
    const id = newNetworkId(ID_PREFIXES[kind])
    this.#authorizeCreation(kind)
    const { noun, tooMany, max } = KINDS[kind]
    if (this.network.all(kind).length >= max) refuse(tooMany, `An account can have ${max} of this kind: ${noun}`)
    this.putNewTags(id)
    return id
  }

  /** Creates a resource, unless a request with the same `ClientToken` has done so: clients repeat requests that got no answer. */
  createOnce<K extends 'route-table' | 'network-acl' | 'natgateway' | 'vpc-endpoint'>(
    kind: K,
    build: (id: string) => NetworkResources[K],
  ): NetworkResources[K] {
    this.#authorizeCreation(kind)
    const clientToken = optionalValue(this.#input, 'ClientToken')
    if (clientToken !== undefined && clientToken.length > TOKEN_CHARS_MAX)
      throw invalidValue(`ClientToken can have at most ${TOKEN_CHARS_MAX} characters`)
    const earlier = clientToken && this.network.all(kind).find((each) => each.clientToken === clientToken)
    if (earlier) return earlier
    const created = { ...build(this.create(kind)), clientToken }
    this.network.put(created)
    return created
  }

  /** Stores the tags that the request has for a new resource. */
  putNewTags(id: string): void {
    const tags = this.#newTags()
    if (tags.length === 0) return
    const keys = { ...requestedTagKeys(tags), 'ec2:CreateAction': this.#operation }
    authorize(this.#context, { action: 'ec2:CreateTags', resource: this.arn('*', typeOfId(id)), keys })
    replaceTags(this.plane.database, this.arn(id), tags)
  }

  /** Deletes a resource with its tags, and those of its rules. */
  delete(id: string): void {
    if (this.network.isBuiltIn(id))
      refuse('OperationNotPermitted', `${id} is part of the default network, and cannot be deleted`)
    for (const rule of this.network.find('security-group', id)?.rules ?? []) this.deleteTags(rule.id)
    this.network.delete(id)
    this.deleteTags(id)
  }

  deleteTags(id: string): void {
    replaceTags(this.plane.database, this.arn(id), [])
  }

  #newTags(): Tag[] {
    return parseTags(nodesOf(this.#input, 'TagSpecification').flatMap((each) => nodesOf(each, 'Tag')))
  }

  #authorizeCreation(kind: NetworkKind): void {
    const tags = this.#newTags()
    const keys = tags.length === 0 ? {} : requestedTagKeys(tags)
    authorize(this.#context, { action: `ec2:${this.#operation}`, resource: this.arn('*', kind), keys })
  }

  #vpcKey(id: string): ConditionKeys {
    const kind = kindOfId(id)
    const found = kind === undefined ? undefined : this.network.find(kind, id)
    return found !== undefined && 'vpc' in found && found.vpc !== null ? { 'ec2:Vpc': this.arn(found.vpc) } : {}
  }
}
