/* The status that clients write to an object. It is stored under a key of its own, so that it never
 * conflicts with a change of the object (ADR 0076). The key contains the object's UID, and belongs
 * to no kind. The body is
 *
 *     {"after": MS, "metadata": {"managedFields": [...]}, "object": KEY, "status": {...}}
 *
 * where `after` is the time part of the resourceVersion that the write replaced. If the
 * write changed computed fields, "written" holds the whole status as it was written. The status of
 * a custom object also has "apiVersion", the version in which it is stored. */
#ifndef SHOAL_MODEL_OBJECT_STATUS_REGISTER_H
#define SHOAL_MODEL_OBJECT_STATUS_REGISTER_H

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_STATUS_PREFIX     "status/"
#define MODEL_POD_RECORD_PREFIX MODEL_STATUS_PREFIX ".pods/"
#define MODEL_STATUS_BYTES_MAX  ((size_t)256 << 10)
/* Maximum extended resources in the status of a Node. They share the node's member record with its
 * devices. */
#define MODEL_EXTENDED_RESOURCES_MAX 16

/* Formats the key for the object with `uid`, as clients see it. Returns `text`. */
const char *model_status_key(const char *namespace_name, const char *uid,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Like `model_status_key`, but for a stored object. Returns false if `key` belongs to no kind. */
bool model_status_key_of(const char *key, const uint8_t uid[static 16],
                         char ret_text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Formats the key of the record that nodes keep of a Pod's phase (ADR 0182). The record counts as a
 * status, and so is deleted with its Pod. Returns `text`. */
const char *model_pod_record_key(const uint8_t uid[static 16],
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX]);
bool model_status_is_key(const char *key);
/* Returns the UID in the key of a status. */
const char *model_status_uid(const char *key);
/* Reads the key of the object that a status belongs to. Returns false if the body has none. */
bool model_status_subject(struct bytes body, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Returns true for a resource name such as "example.com/dongle". */
bool model_is_extended_resource(const char *name);
/* Parses the capacity of an extended resource. Returns false unless it is a 32-bit count. */
bool model_extended_resource_count(const char *quantity, uint32_t *ret_count);

#endif
