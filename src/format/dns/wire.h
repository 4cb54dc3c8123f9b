/* The parts of the wire format that message.c and reply.c share. */
#ifndef SHOAL_DNS_WIRE_H
#define SHOAL_DNS_WIRE_H

#include "dns/message.h"

/* Header flags (RFC 1035 4.1.1). */
#define FLAG_RESPONSE            0x8000
#define FLAG_AUTHORITATIVE       0x0400
#define FLAG_TRUNCATED           0x0200
#define FLAG_RECURSION_DESIRED   0x0100
#define FLAG_RECURSION_AVAILABLE 0x0080
#define FLAG_AUTHENTIC           0x0020
#define FLAG_CHECKING_DISABLED   0x0010 /* RFC 4035 3.2.2: copied to the reply */
#define OPCODE(flags)            ((flags) >> 11 & 15)

#define OPT_BYTES       11
#define OPT_FLAG_DNSSEC 0x8000 /* In the TTL field of the OPT record. */

/* Appends the OPT record (RFC 6891 6.1.2) for the query or its reply. */
void dns_put_opt(const struct dns_query *query, struct buf *out);

#endif
