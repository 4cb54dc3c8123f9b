#include "src/api/request/values.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "model/units/timestamp.h"

json_t *present_time(wall_ms_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    return json_string_nocheck(timestamp_format(wall_ms, text));
}

json_t *present_ipv4(uint32_t ip)
{
    return json_sprintf("%u.%u.%u.%u", ip >> 24, ip >> 16 & 255, ip >> 8 & 255, ip & 255);
}

json_t *present_text(struct bytes text)
{
    if (text.size_bytes == 0)
        return json_string("");
    json_t *json = json_stringn((const char *)text.data, text.size_bytes);
    if (json != NULL)
        return json;
    buf_auto_t plain = BUF_INIT;
    for (size_t i = 0; i < text.size_bytes; i++)
        buf_append_byte(&plain, text.data[i] < 0x80 ? text.data[i] : (uint8_t)'?');
    json = json_stringn(buf_text(&plain), plain.size_bytes);
    return json;
}

json_t *present_condition(json_t *status, const char *type, bool is_true, const char *reason,
                          const char *message, wall_ms_t since_wall_ms)
{
    json_t *condition = json_pack(
        "{s:s, s:s, s:o, s:s, s:s}", "type", type, "status", is_true ? "True" : "False",
        "lastTransitionTime", present_time(since_wall_ms), "reason", reason, "message", message);
    if (json_object_get(status, "conditions") == NULL)
        json_object_set_new(status, "conditions", json_array());
    return json_array_append_new(json_object_get(status, "conditions"), condition) == 0 ? condition
                                                                                        : NULL;
}

json_t *revision_json(uint64_t revision)
{
    char text[24];
    TEXT_FORMAT(text, "%" PRIu64, revision);
    return json_string(text);
}

/* Appends a quoted label value, escaping backslashes, quotes and line feeds. */
void metrics_quote(struct buf *out, const char *text)
{
    buf_append_byte(out, '"');
    for (; *text != '\0'; text++) {
        if (*text == '\n')
            buf_append_text(out, "\\n");
        else if (*text == '\\' || *text == '"')
            buf_printf(out, "\\%c", *text);
        else
            buf_append_byte(out, (uint8_t)*text);
    }
    buf_append_byte(out, '"');
}
