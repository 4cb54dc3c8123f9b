/* Owner references (metadata.ownerReferences). An object is deleted once all of its owners are
 * deleted. */
#ifndef SHOAL_MODEL_OBJECT_OWNER_H
#define SHOAL_MODEL_OBJECT_OWNER_H

#include <jansson.h>

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_OWNERS_MAX     8
#define MODEL_UID_TEXT_BYTES 37

/* Formats a UID as 8-4-4-4-12 hexadecimal digits. Returns `text`. */
const char *model_uid_format(const uint8_t uid[static 16], char text[static MODEL_UID_TEXT_BYTES]);
bool model_uid_parse(const char *text, uint8_t ret_uid[static 16]);
/* Returns true if a controller created the object. Only those objects have version 8 UIDs (RFC 9562
 * 5.8). */
bool model_uid_is_generated(const uint8_t uid[static 16]);
/* Generates a version 4 UID (RFC 9562 5.4) by hashing `words` with `seed` and `seed` + 1. */
void model_uid_generate(const uint64_t words[static 4], uint64_t seed, uint8_t ret_uid[static 16]);
/* Parses the lowercase hexadecimal digits of a node ID, reading at most `digits_max` of them.
 * Returns the number of digits read. */
size_t model_node_id_parse(const char *text, size_t digits_max, uint64_t *ret_node);

struct model_owner {
    uint8_t uid[16];
    char key[MODEL_KEY_TEXT_BYTES_MAX]; /* "" if the owner's kind is unknown. */
};

/* Changes `key` from an object's key to the key of its progress object, which has the kind
 * `progress` and a name like "train.ddbf5a0e-...". */
void model_progress_key(struct model_key *key, enum model_kind progress,
                        const uint8_t uid[static 16]);

/* Reads the owners of a canonical object and returns their number. Cheap for objects without
 * owners. */
size_t model_owners_of(struct bytes canonical,
                       struct model_owner ret_owners[static MODEL_OWNERS_MAX]);
bool model_is_owned_by(struct bytes canonical, const uint8_t uid[static 16]);
/* Builds a controller owner reference. */
json_t *model_owner_reference(const struct model_key *owner, const uint8_t uid[static 16]);
/* Appends the object to `ret_body` with `owner` added, unless it already has MODEL_OWNERS_MAX
 * owners. */
void model_add_owner(struct bytes canonical, const struct model_key *owner,
                     const uint8_t uid[static 16], struct buf *ret_body);
/* Appends the object to `ret_body` as canonical JSON, without its references to `uid`. */
void model_remove_owner(struct bytes canonical, const uint8_t uid[static 16], struct buf *ret_body);

#endif
