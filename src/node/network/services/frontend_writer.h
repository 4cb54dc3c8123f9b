/* Writes frontends to the Services table in transactions of bounded size (docs/adr/0292). Each
 * frontend changes atomically. */
#ifndef SHOAL_NETWORK_FRONTEND_WRITER_H
#define SHOAL_NETWORK_FRONTEND_WRITER_H

#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

struct frontend_writer {
    struct podnet *podnet;
    struct nft nft; /* The open transaction. */
    char table[FRONTENDS_NAME_BYTES];
    struct error *error;
    bool has_failed; /* Nothing more is written. */
};

void frontend_writer_init(struct frontend_writer *writer, struct podnet *podnet,
                          struct error *error);
/* Either frontend may be NULL. */
void frontend_writer_replace(struct frontend_writer *writer, const struct frontend *before,
                             const struct frontend *after);
/* Commits the rest, and releases the writer. Returns -1 if any transaction has failed. */
int frontend_writer_finish(struct frontend_writer *writer);

static inline bool is_same_backend(const struct podnet_backend *a, const struct podnet_backend *b)
{
    return a->ip == b->ip && a->port == b->port;
}

/* Returns true if bucket `index` is unchanged. */
bool frontend_keeps_bucket(const struct frontend *before, const struct frontend *after,
                           uint32_t index);

#endif
