/** Calls EC2's operations. The SDK's package for them is too large to be a dependency. */
import assert from 'node:assert/strict'
import { type Answered, type Signing, send } from './signed-request.ts'

export type Ec2Parameters = Readonly<Record<string, string>>

export const elementsOf = (text: string, name: string): string[] =>
  [...text.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(([, value = '']) => value)

export const filter = (name: string, value: string, index = 1): Ec2Parameters => ({
  [`Filter.${index}.Name`]: name,
  [`Filter.${index}.Value.1`]: value,
})

export class Ec2Client {
  readonly #signing: Signing

  constructor(signing: Signing) {
    this.#signing = signing
  }

  send(action: string, parameters: Ec2Parameters = {}): Promise<Answered> {
    const form = new URLSearchParams({ Action: action, Version: '2016-11-15', ...parameters })
    return send(this.#signing, form.toString(), { service: 'ec2' })
  }

  /** @returns the code of the error; undefined: there was none */
  async error(action: string, parameters: Ec2Parameters = {}): Promise<string | undefined> {
    return (await this.send(action, parameters)).code
  }

  /** @returns the XML of an answer, which must be no error */
  async call(action: string, parameters: Ec2Parameters = {}): Promise<string> {
    const { status, text } = await this.send(action, parameters)
    assert.equal(status, 200, `${action}: ${text}`)
    return text
  }

  /** @returns all elements of the answer with this name */
  async values(name: string, action: string, parameters: Ec2Parameters = {}): Promise<string[]> {
    return elementsOf(await this.call(action, parameters), name)
  }

  async value(name: string, action: string, parameters: Ec2Parameters = {}): Promise<string> {
    const [first] = await this.values(name, action, parameters)
    return first ?? assert.fail(`${action} returned no ${name}`)
  }

  /** Creates a VPC with a subnet in each of two zones. */
  async createVpc(): Promise<{ readonly VpcId: string; readonly subnets: [string, string] }> {
    const VpcId = await this.value('vpcId', 'CreateVpc', { CidrBlock: '10.0.0.0/16' })
    const subnet = (CidrBlock: string) => this.value('subnetId', 'CreateSubnet', { VpcId, CidrBlock })
    return { VpcId, subnets: [await subnet('10.0.1.0/24'), await subnet('10.0.2.0/24')] }
  }

  createGroup(GroupName: string, VpcId = 'vpc-default'): Promise<string> {
    return this.value('groupId', 'CreateSecurityGroup', { GroupName, GroupDescription: GroupName, VpcId })
  }

  defaultGroup(vpc: string): Promise<string> {
    const filters = { ...filter('vpc-id', vpc), ...filter('group-name', 'default', 2) }
    return this.value('groupId', 'DescribeSecurityGroups', filters)
  }
}
