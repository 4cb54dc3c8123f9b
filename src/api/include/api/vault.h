/* Encryption of Secrets at rest. Before it stores a Secret, the API seals each value, and the copy
 * that `kubectl apply` keeps in an annotation, with the keyring's data key (proto/keys.md 8). Nodes
 * decrypt values only in memory, for an authorized reader or for a pod that uses them. Names,
 * labels and the keys of `data` stay readable.
 *
 * A sealed value is "!" followed by the base64 encoding of the key's fingerprint (8 bytes) and the
 * ciphertext (seal/at_rest.h). The ciphertext is bound to the object's key and the value's name. */
#ifndef SHOAL_API_VAULT_H
#define SHOAL_API_VAULT_H

#include <jansson.h>

#include "api/host.h"
#include "model/kind.h"

/* Appends the object in canonical form with its values sealed. `key` is the object's store key, not
 * an encryption key. The output is deterministic. Fails with ERROR_UNAVAILABLE if the cluster has
 * no data key yet. */
int vault_seal(const struct api_host *host, const char *key, struct bytes canonical,
               struct buf *sealed, struct error *error);
/* Decrypts the values in place. Values that cannot be decrypted stay sealed, and `error` names the
 * first of them: ERROR_UNAVAILABLE if this node lacks the key, otherwise ERROR_CORRUPT. If the
 * annotation stays sealed, that is no error, because the values are usable without it. Removes the
 * mark of a rotation (model/object/reseal.h). */
int vault_open(const struct api_host *host, const char *key, json_t *object, struct error *error);
/* Returns true if this node lacks the key of a value of a stored Secret. Decrypts nothing. */
bool vault_lacks_key(const struct api_host *host, struct bytes stored);
/* Returns false if the JSON text of a Secret certainly has no sealed value. */
bool vault_may_be_sealed(struct bytes text);

#endif
