/* An immutable decoded member record, allocated in one block. Tables with the same non-NULL `struct
 * intern` share it. Invariant: `value` encodes to `encoded`. */
#ifndef SHOAL_MEMBERSHIP_RECORD_H
#define SHOAL_MEMBERSHIP_RECORD_H

#include "base/address.h"
#include "base/intern.h"
#include "seal/signer.h"
#include "wire/wire.h"

struct record {
    struct wire_member value;
    struct bytes encoded; /* `value`, encoded as a map. */
};

/* Returns a copy of `value`, or an identical record from `shared`. Asserts that `value` is
 * valid. */
const struct record *record_new(struct intern *shared, const struct wire_member *value);
void record_free(struct intern *shared, const struct record *record); /* Accepts a NULL record. */
struct address record_address(const struct record *record);

/* Signs the record's map form without the signature field (proto/gossip.md 3.5). */
const struct record *record_new_signed(struct intern *shared, const struct wire_member *value,
                                       const struct signer *signer);
/* Returns true if the record is signed by the node that it describes, or if there is no signer. */
bool record_is_authentic(const struct wire_member *value, const struct signer *signer);

/* Compares by (generation, incarnation), like `strcmp`. */
int record_compare_age(const struct wire_member *a, const struct wire_member *b);
/* Returns true if the records are equal apart from their generation, incarnation, status and
 * signature. */
bool record_same_content(const struct wire_member *a, const struct wire_member *b);
/* Returns true if the record has the status "alive" or "left", a name, and a usable address. */
bool record_is_valid(const struct wire_member *value);

struct wire_address address_to_wire(const struct address *address);

#endif
