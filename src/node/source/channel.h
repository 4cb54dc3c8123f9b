/* Each lane is a SOCK_SEQPACKET socket between the client and a thread of the downloader. The
 * downloader first sends the listing on lane 0. Then it responds to one request at a time on each.
 */
#ifndef SHOAL_SOURCE_CHANNEL_H
#define SHOAL_SOURCE_CHANNEL_H

#include "source/download.h"

struct channel_request {
    uint64_t index, offset_bytes;
};

/* The first byte of each packet of a response. */
enum channel_packet {
    CHANNEL_DATA,
    CHANNEL_PAUSE, /* The milliseconds until the next HTTP request, as a uint64_t. */
    CHANNEL_END,   /* May have a checksum. */
    /* These end the response with a message. */
    CHANNEL_UNAVAILABLE,
    CHANNEL_FAILED,
};

int channel_accept(int client_fd, int ret_fds[static IMAGE_TREE_LANES], struct error *error);
int channel_send(int fd, enum channel_packet type, struct bytes body, struct error *error);

#endif
