/* Encodes NFS volumes for pod specs and launch specs. */
#include "pod_codec.h"

enum { NFS_SERVER = 1, NFS_ADDRESS, NFS_PATH, NFS_OPTIONS };

void nfs_encode(const struct runtime_nfs *nfs, uint32_t key, struct encoder *encoder)
{
    if (nfs->path == NULL)
        return;
    encode_map_key_begin(encoder, key);
    encode_text(encoder, NFS_SERVER, nfs->server);
    encode_text(encoder, NFS_ADDRESS, nfs->address);
    encode_text(encoder, NFS_PATH, nfs->path);
    encode_text(encoder, NFS_OPTIONS, nfs->options);
    encode_end(encoder);
}

void nfs_decode(const struct decoded *from, uint32_t key, struct runtime_nfs *ret_nfs)
{
    struct decoded map = decode_map(from, key);
    *ret_nfs = (struct runtime_nfs){.server = decode_text(&map, NFS_SERVER),
                                    .address = decode_text(&map, NFS_ADDRESS),
                                    .path = decode_text(&map, NFS_PATH),
                                    .options = decode_text(&map, NFS_OPTIONS)};
}
