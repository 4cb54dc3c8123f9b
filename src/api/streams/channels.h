/* The WebSocket subprotocols *channel.k8s.io (KEP 4006), which exec and port forwarding use. The
 * first byte of each message is its channel number. In the base64 subprotocols, it is a digit. */
#ifndef SHOAL_API_STREAMS_CHANNELS_H
#define SHOAL_API_STREAMS_CHANNELS_H

#include "src/api/request/upgrade.h"

/* The subprotocols of both uses, for a list that is passed to `upgrade_choose`. */
#define CHANNEL_PROTOCOLS_V4 "v4.channel.k8s.io", "v4.base64.channel.k8s.io", ""

struct channels {
    struct api_request *request;
    bool is_base64;
    /* The remaining fields are private and must start zeroed. */
    bool has_channel;
    uint8_t channel; /* Of the message being received. */
    /* The base64 characters that have not been decoded yet. A group may span parts of a message. */
    char group[5];
    size_t group_chars;
};

struct channel_part {
    uint8_t channel;
    struct bytes data;
    bool ends_message;
    bool ends_channel; /* The client has finished writing to the channel. `data` is empty. */
};

/* The request must have been upgraded with this subprotocol. */
struct channels channels_of(struct api_request *request, const char *protocol);
void channels_send(const struct channels *channels, uint8_t channel, struct bytes data);
/* Passes the parts of messages in `input` to `take`. Ends the response after a close frame or a
 * protocol error. */
void channels_receive(struct channels *channels, struct bytes input,
                      void (*take)(void *context, const struct channel_part *part), void *context);

#endif
