/** RDS's rule with a shorter length, as the names of instances are derived from it. */
export const CLUSTER_NAME_RULE = '1 to 60 lower-case letters, digits and single hyphens, the first a letter'

export const isClusterName = (name: string): boolean => /^[a-z](?:-?[a-z0-9])*$/.test(name) && name.length <= 60
