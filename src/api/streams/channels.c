#include "src/api/streams/channels.h"

#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"

/* The control channel of v5. Its message names a channel to close. */
#define CHANNEL_CLOSE 255

struct channels channels_of(struct api_request *request, const char *protocol)
{
    return (struct channels){.request = request, .is_base64 = strstr(protocol, "base64.") != NULL};
}

void channels_send(const struct channels *channels, uint8_t channel, struct bytes data)
{
    const uint8_t number = (uint8_t)(channels->is_base64 ? '0' + channel : channel);
    buf_auto_t text = BUF_INIT;
    if (channels->is_base64) {
        base64_encode(data, &text);
        data = bytes_of_buf(&text);
    }
    upgrade_send_frame(channels->request, channels->is_base64 ? WEBSOCKET_TEXT : WEBSOCKET_BINARY,
                       (struct bytes){&number, 1}, data);
}

/* Appends the decoded data. Returns false if the text is not base64. */
static bool decode_groups(struct channels *channels, struct bytes text, bool last, struct buf *data)
{
    for (size_t i = 0; i < text.size_bytes; i++) {
        channels->group[channels->group_chars++] = (char)text.data[i];
        if (channels->group_chars < 4)
            continue;
        channels->group_chars = 0;
        if (strlen(channels->group) != 4 || !base64_is_valid(channels->group))
            return false;
        base64_decode(channels->group, data);
    }
    return !last || channels->group_chars == 0;
}

/* Removes the channel number from the start of a message, and decodes the rest into `decoded` if
 * necessary. Returns false if the message is malformed. */
static bool unwrap(struct channels *channels, struct websocket_part *part, struct buf *decoded)
{
    channels->has_channel = channels->has_channel && !part->first;
    if (!channels->has_channel && part->data.size_bytes > 0) {
        channels->has_channel = true;
        channels->channel = (uint8_t)(*part->data.data++ - (channels->is_base64 ? '0' : 0));
        part->data.size_bytes--;
    }
    if (!channels->is_base64)
        return true;
    const bool is_valid = decode_groups(channels, part->data, part->last, decoded);
    part->data = bytes_of_buf(decoded);
    return is_valid;
}

void channels_receive(struct channels *channels, struct bytes input,
                      void (*take)(void *context, const struct channel_part *part), void *context)
{
    struct api_request *request = channels->request;
    struct websocket_part part;
    int result = 0;
    while (request_is_running(request) && (result = upgrade_read(request, &input, &part)) != 0) {
        buf_auto_t decoded = BUF_INIT;
        if (result < 0 || !unwrap(channels, &part, &decoded))
            respond_raw_end(request);
        else if (channels->has_channel && channels->channel != CHANNEL_CLOSE)
            take(context, &(struct channel_part){channels->channel, part.data, part.last, false});
        else if (part.data.size_bytes > 0)
            take(context,
                 &(struct channel_part){.channel = part.data.data[0], .ends_channel = true});
    }
}
