/* The result of opening bytes from the network. Rejections are counted and have no other effect. */
#ifndef SHOAL_SEAL_VERDICT_H
#define SHOAL_SEAL_VERDICT_H

enum seal_verdict {
    SEAL_OK = 0,
    SEAL_MORE,        /* A stream needs more bytes. */
    SEAL_TOO_SHORT,   /* Shorter than the header and tag. */
    SEAL_TOO_LONG,    /* Longer than any valid message. */
    SEAL_BAD_VERSION, /* Unsupported protocol version. */
    SEAL_BAD_FLAGS,   /* A reserved bit is set, or a field is invalid. */
    SEAL_UNKNOWN_KEY, /* The key ID is not in the ring. */
    SEAL_FORGED,   /* Authentication failed: wrong cluster or destination, or modified or forged. */
    SEAL_REPLAYED, /* Already seen, or older than the replay window. */
    SEAL_STALE_BOOT, /* From an earlier run of its sender. */
    SEAL_OWN_PACKET, /* This process's own packet. */
    SEAL_DUPLICATE, /* From a newer run with this node's ID, so another host has this node's key. */
    SEAL_WRONG_PEER, /* A stream reached the wrong node. */
    SEAL_EXPIRED,    /* A stream used an expired join token. */
    /* The sender's public key is neither known nor included in the datagram. */
    SEAL_UNKNOWN_SENDER,
    SEAL_BANNED, /* Authentic, but from a banned node (`shoal node ban`). */
    SEAL_VERDICTS_COUNT,
};

/* Returns a name such as "too short" or "forged", never NULL. */
const char *seal_verdict_name(enum seal_verdict verdict);

#endif
