#include "api/peer_target.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"

/* Percent-encodes `part`, except for ":@,/", which are common in digests, image names and keys. */
static void append_encoded(struct buf *text, const char *part)
{
    percent_escape_except(text, bytes_of_string(part), ":@,/");
}

struct peer_target peer_target_of_literal(const char *path)
{
    struct peer_target target = {.text = BUF_INIT};
    append_encoded(&target.text, path);
    return target;
}

void peer_target_fini(struct peer_target *target)
{
    buf_fini(&target->text);
}

void peer_target_segment(struct peer_target *target, const char *segment)
{
    if (target->has_query || segment[0] == '\0' || strchr(segment, '/') != NULL ||
        STRING_IS_ONE_OF(segment, ".", ".."))
        target->invalid = true;
    buf_append_byte(&target->text, '/');
    append_encoded(&target->text, segment);
}

void peer_target_query(struct peer_target *target, const char *name, const char *value)
{
    buf_append_text(&target->text, target->has_query ? "&" : "?");
    target->has_query = true;
    append_encoded(&target->text, name);
    buf_append_byte(&target->text, '=');
    append_encoded(&target->text, value);
}

void peer_target_number(struct peer_target *target, const char *name, uint64_t value)
{
    char text[24];
    TEXT_FORMAT(text, "%" PRIu64, value);
    peer_target_query(target, name, text);
}

const char *peer_target_text(const struct peer_target *target)
{
    const char *text = buf_text(&target->text);
    return target->invalid || target->text.overflowed || text[0] != '/' ? NULL : text;
}
