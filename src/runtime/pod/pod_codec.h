/* A pod's description as bytes: kept on disk, and (one container of it) sent to the keeper. */
#ifndef SHOAL_RUNTIME_POD_CODEC_H
#define SHOAL_RUNTIME_POD_CODEC_H

#include "../common/codec.h"
#include "runtime/pod.h"

/* Appends one msgpack map. */
void pod_encode(const struct runtime_pod *pod, struct buf *out);
/* Everything in the arena; validated. ERROR_CORRUPT. */
int pod_decode(const void *data, size_t size_bytes, struct arena *arena,
               struct runtime_pod *ret_pod, struct error *error);

/* The fields of a container, inside an open map. */
void container_encode(const struct runtime_container *container, struct encoder *encoder);
/* Sets the decoder's `bad` when something does not fit. */
void container_decode(const struct decoded *from, struct runtime_container *ret_container);

/* Its devices, their files and names (device_codec.c), one map under `key`. */
void devices_encode(const struct runtime_container *container, uint32_t key,
                    struct encoder *encoder);
void devices_decode(const struct decoded *from, uint32_t key, struct runtime_container *container);

/* One map under `key`; nothing if it has no path (nfs_codec.c). */
void nfs_encode(const struct runtime_nfs *nfs, uint32_t key, struct encoder *encoder);
void nfs_decode(const struct decoded *from, uint32_t key, struct runtime_nfs *ret_nfs);

/* Pairs of names and values under a key. */
void sysctls_encode(const struct runtime_env *sysctls, size_t count, uint32_t key,
                    struct encoder *encoder);
const struct runtime_env *sysctls_decode(const struct decoded *from, uint32_t key,
                                         size_t *ret_count);

#endif
