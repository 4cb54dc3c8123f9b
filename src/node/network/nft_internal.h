/* Netlink message and attribute helpers shared by nft.c and nft_rule.c. */
#ifndef SHOAL_NETWORK_NFT_INTERNAL_H
#define SHOAL_NETWORK_NFT_INTERNAL_H

#include "src/node/network/nft.h"

/* Begin and end an NFT_MSG_* message. Add its attributes in between. */
void nft_begin(struct nft *nft, int type, int flags);
void nft_end(struct nft *nft);

/* `value` is in host byte order. */
void nft_put_u32(struct nl_msg *message, int type, uint32_t value);
void nft_put_text(struct nl_msg *message, int type, const char *text);
void nft_put_data(struct nl_msg *message, int type, const void *value, size_t size_bytes);
/* Adds a verdict as the attribute `type`. `chain` is the target of a jump, or NULL. */
void nft_put_verdict(struct nl_msg *message, int type, int verdict, const char *chain);
void *nft_nest(struct nl_msg *message, int type);
void nft_unnest(struct nl_msg *message, void *nest);

#endif
