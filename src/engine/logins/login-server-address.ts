/** Where engines ask the region whether a token of IAM is valid. */

/**
 * Clients verify that the server's certificate has this address. It is the server's alone: with 127.0.0.1, which is in the
 * certificates of all instances, the engine of any cluster could answer in its place.
 */
export const LOGIN_SERVER_HOST = '127.21.0.1'

/**
 * A login fails after this time without an answer, so that it does not hold a connection that a password could use. It is
 * below MySQL's `connect_timeout` of 10 s, after which the client would lose its connection without a reason.
 */
export const LOGIN_ANSWER_SECONDS_MAX = 8

/** Follows the resource id when a pool asks whether a session may continue, whose token may have expired since its login. */
export const SESSION_SUFFIX = '/session'
/** Begins the refusal of a session. Any other failure, such as that of an earlier release, decides nothing. */
export const REVOKED = 'the IAM access of this session was revoked: '
