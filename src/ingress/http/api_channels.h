/* The API proxy's idle channels to the agent (docs/adr/0126). A channel is reused only by the same
 * TCP connection with the same credentials, so a framing error cannot deliver one user's response
 * to another. The agent still authenticates every request. */
#ifndef SHOAL_INGRESS_HTTP_API_CHANNELS_H
#define SHOAL_INGRESS_HTTP_API_CHANNELS_H

#include "http1/head.h"
#include "src/ingress/http/stream.h"

/* Each idle channel takes one of the agent's connections, so this is well below the 128 that the
 * agent reserves for administrators and peers. */
#define IDLE_CHANNELS_MAX 32

/* Who may use a channel. */
struct channel_user {
    const struct stream_owner *connection;
    uint8_t credentials_digest[32];
};

struct idle_channel {
    struct stream *stream; /* NULL if the entry is free. */
    struct channel_user user;
    bool was_swept;
};

/* A zeroed struct is empty. It must not move while it holds a channel. */
struct idle_channels {
    struct idle_channel entries[IDLE_CHANNELS_MAX];
};

/* Identifies the sender of a request by the headers that determine its user. */
struct channel_user channel_user_of(const struct stream_owner *connection,
                                    const struct http1_head *head);
/* Takes ownership of `stream`, and closes it if there is no free entry. */
void idle_channels_put(struct idle_channels *channels, const struct channel_user *user,
                       struct stream *stream);
/* Returns one of the user's channels, or NULL. The caller owns it, and must set its events. */
struct stream *idle_channels_take(struct idle_channels *channels, const struct channel_user *user);
/* Closes the channels of a connection. Call it before the connection is freed. */
void idle_channels_close(struct idle_channels *channels, const struct stream_owner *connection);
/* Closes the channels that have been idle since the previous sweep. */
void idle_channels_sweep(struct idle_channels *channels);

#endif
