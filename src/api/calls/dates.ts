/** Converts a time that may be missing for a member of a response. */
export const optionalDate = (ms: number | null | undefined): Date | undefined => (ms == null ? undefined : new Date(ms))
