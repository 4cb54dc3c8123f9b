/* Serializes pod specs for the disk, and single containers for the shim. */
#ifndef SHOAL_RUNTIME_POD_CODEC_H
#define SHOAL_RUNTIME_POD_CODEC_H

#include "common/codec.h"
#include "runtime/pod.h"

/* Appends one msgpack map. */
void pod_encode(const struct runtime_pod *pod, struct buf *out);
/* Decodes and validates a pod, allocating from `arena`. Fails with ERROR_CORRUPT. */
int pod_decode(const void *data, size_t size_bytes, struct arena *arena,
               struct runtime_pod *ret_pod, struct error *error);

/* Writes a container's fields into an open map. */
void container_encode(const struct runtime_container *container, struct encoder *encoder);
/* Sets the decoder's `bad` flag if a field is invalid. */
void container_decode(const struct decoded *from, struct runtime_container *ret_container);

/* Encode and decode a container's devices as one map under `key` (device_codec.c). */
void devices_encode(const struct runtime_container *container, uint32_t key,
                    struct encoder *encoder);
void devices_decode(const struct decoded *from, uint32_t key, struct runtime_container *container);

/* Encode and decode an NFS volume as one map under `key`, omitted if it has no path
 * (nfs_codec.c). */
void nfs_encode(const struct runtime_nfs *nfs, uint32_t key, struct encoder *encoder);
void nfs_decode(const struct decoded *from, uint32_t key, struct runtime_nfs *ret_nfs);

/* Encode and decode name-value pairs under `key`. */
void sysctls_encode(const struct runtime_env *sysctls, size_t count, uint32_t key,
                    struct encoder *encoder);
const struct runtime_env *sysctls_decode(const struct decoded *from, uint32_t key,
                                         size_t *ret_count);

#endif
