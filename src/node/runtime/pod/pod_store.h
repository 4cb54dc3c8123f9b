/* The pod store, which keeps each pod's files in DATA_DIR/pods/<id>/. The `pod` and `record` files
 * are checksummed and replaced atomically (temporary file, fdatasync, rename, directory fsync), so
 * a reader gets the old version, the new one or ERROR_CORRUPT. Most versions of the record are
 * appended instead, and a reader gets the last intact one (ADR 0136). */
#ifndef SHOAL_RUNTIME_POD_STORE_H
#define SHOAL_RUNTIME_POD_STORE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

/* Formats "DATA_DIR/pods/<id>[/<rest>]". */
void pod_store_path(char *path, size_t size_bytes, const char *data_dir, const char *pod_id,
                    const char *rest);

/* Replaces a file durably. Fails with ERROR_NO_SPACE or ERROR_IO. */
int pod_store_write(const char *data_dir, const char *pod_id, const char *name,
                    const struct buf *contents, struct error *error);
/* Writes the `pod` file of a new pod. After a power failure the file is complete or missing, until
 * the next pod_store_write() for this pod makes it durable. Fails like that function. */
int pod_store_create(const char *data_dir, const char *pod_id, const struct buf *spec,
                     struct error *error);

/* Where the next version of a record goes. Zeroed until this process has written the file. */
struct pod_store_tail {
    size_t offset;
    uint64_t hash; /* That of the last version. */
};

/* Stores a pod's record durably, usually with one flush, and updates `tail`. Fails like
 * pod_store_write(). */
int pod_store_save_record(const char *data_dir, const char *pod_id, const struct buf *record,
                          struct pod_store_tail *tail, struct error *error);
/* Fails with ERROR_NOT_FOUND, ERROR_CORRUPT or ERROR_IO. */
int pod_store_read(const char *data_dir, const char *pod_id, const char *name,
                   struct buf *ret_contents, struct error *error);

/* Atomically moves a pod's directory to the trash, for pod_store_empty_trash() to delete. */
int pod_store_discard(const char *data_dir, const char *pod_id, struct error *error);
/* Moves an unreadable pod to DATA_DIR/corrupt/. */
int pod_store_set_aside(const char *data_dir, const char *pod_id, struct error *error);
/* Empties the trash for about `time_ms_max` (0 for no limit). Returns 1 if more remains, or -1 if
 * something cannot be deleted. */
int pod_store_empty_trash(const char *data_dir, uint32_t time_ms_max, struct error *error);

/* Calls `each` for every stored pod. */
int pod_store_each(const char *data_dir, void (*each)(void *user, const char *pod_id), void *user,
                   struct error *error);

/* Creates and locks the store. Returns the descriptor that holds the lock. Fails with
 * ERROR_UNAVAILABLE if another process holds it. */
int pod_store_open(const char *data_dir, struct error *error);

struct arena;
struct pod_record;
struct runtime_pod;
/* Decodes and validates a pod spec, allocating from `arena`. Fails with ERROR_CORRUPT. */
int pod_spec_decode(const struct buf *contents, struct arena *arena, struct runtime_pod *ret_pod,
                    struct error *error);
/* Decodes into `record`, whose containers must be allocated to match the spec. Fails with
 * ERROR_CORRUPT and leaves `record` unchanged. */
int pod_record_restore(const struct buf *contents, struct pod_record *record, struct error *error);

#endif
