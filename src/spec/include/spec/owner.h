/* Who owns an object (metadata.ownerReferences): it is deleted once all of its owners are. */
#ifndef SHOAL_SPEC_OWNER_H
#define SHOAL_SPEC_OWNER_H

#include <jansson.h>

#include "base/buf.h"
#include "spec/kind.h"

#define SPEC_OWNERS_MAX     8
#define SPEC_UID_TEXT_BYTES 37

/* "ddbf5a0e-...": 8-4-4-4-12 hexadecimal digits. Returns `text`. */
const char *spec_uid_format(const uint8_t uid[static 16], char text[static SPEC_UID_TEXT_BYTES]);
bool spec_uid_parse(const char *text, uint8_t ret_uid[static 16]);
/* Returns true if a controller made the object: only these have uids of version 8 (RFC 9562 5.8).
 */
bool spec_uid_is_made(const uint8_t uid[static 16]);

struct spec_owner {
    uint8_t uid[16];
    char key[SPEC_KEY_TEXT_BYTES_MAX]; /* "": of a kind that is not known here */
};

/* Turns the key of an object into that of the object, of the kind `progress`, in which its
 * controller remembers what it did for this one: "train.ddbf5a0e-...". */
void spec_progress_key(struct spec_key *key, enum spec_kind progress, const uint8_t uid[static 16]);

/* Of a canonical object; returns how many there are. Cheap for objects that have none. */
size_t spec_owners_of(struct bytes canonical, struct spec_owner ret_owners[static SPEC_OWNERS_MAX]);
/* One more reference, as controllers write it. */
json_t *spec_owner_reference(const struct spec_key *owner, const uint8_t uid[static 16]);
/* The same object with one more owner, unless it has SPEC_OWNERS_MAX; as spec_disown. */
void spec_own(struct bytes canonical, const struct spec_key *owner, const uint8_t uid[static 16],
              struct buf *ret_body);
/* The same object without its references to `uid`, as canonical JSON appended to `ret_body`. */
void spec_disown(struct bytes canonical, const uint8_t uid[static 16], struct buf *ret_body);

#endif
