#include "src/ingress/http/api_channels.h"

#include <string.h>

#include <openssl/sha.h>

#include "base/array.h"
#include "base/assert.h"

static const char *const credential_fields[] = {"authorization", "impersonate-user",
                                                "impersonate-group"};

struct channel_user channel_user_of(const struct stream_owner *connection,
                                    const struct http1_head *head)
{
    struct channel_user user = {.connection = connection};
    buf_auto_t text = BUF_INIT;
    for (size_t k = 0; k < ARRAY_LENGTH(credential_fields); k++) {
        for (size_t i = 0; i < head->fields_count; i++) {
            const struct http1_field *field = &head->fields[i];
            if (!http1_equals_nocase(field->name, credential_fields[k]))
                continue;
            buf_append(&text, field->value.data, field->value.size_bytes);
            buf_append_byte(&text, '\r'); /* A value contains neither separator. */
        }
        buf_append_byte(&text, '\n');
    }
    ASSERT(SHA256(text.data, text.size_bytes, user.credentials_digest) != NULL);
    return user;
}

static void discard(void *user)
{
    struct idle_channel *entry = user;
    stream_close(entry->stream);
    entry->stream = NULL;
}

/* Bytes outside a response mean that the two ends disagree about the framing. */
static void on_received(void *user, struct bytes data)
{
    discard(user);
}

void idle_channels_put(struct idle_channels *channels, const struct channel_user *user,
                       struct stream *stream)
{
    for (size_t i = 0; i < IDLE_CHANNELS_MAX; i++) {
        struct idle_channel *entry = &channels->entries[i];
        if (entry->stream != NULL)
            continue;
        *entry = (struct idle_channel){.stream = stream, .user = *user};
        stream_set_events(stream, &(struct stream_events){
                                      .user = entry, .received = on_received, .ended = discard});
        stream_resume(stream);
        return;
    }
    stream_close(stream);
}

struct stream *idle_channels_take(struct idle_channels *channels, const struct channel_user *user)
{
    for (size_t i = 0; i < IDLE_CHANNELS_MAX; i++) {
        struct idle_channel *entry = &channels->entries[i];
        struct stream *stream = entry->stream;
        if (stream != NULL && entry->user.connection == user->connection &&
            ARRAY_EQUAL(user->credentials_digest, entry->user.credentials_digest)) {
            entry->stream = NULL;
            return stream;
        }
    }
    return NULL;
}

void idle_channels_close(struct idle_channels *channels, const struct stream_owner *connection)
{
    for (size_t i = 0; i < IDLE_CHANNELS_MAX; i++)
        if (channels->entries[i].user.connection == connection)
            discard(&channels->entries[i]);
}

void idle_channels_sweep(struct idle_channels *channels)
{
    for (size_t i = 0; i < IDLE_CHANNELS_MAX; i++) {
        if (channels->entries[i].was_swept)
            discard(&channels->entries[i]);
        channels->entries[i].was_swept = true;
    }
}
