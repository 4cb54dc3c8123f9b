/* The page is scanned with a subset of the HTML tokenizer's states (HTML Living Standard 13.2.5).
 * Every byte outside a rewritten URL passes unchanged. */
#include "src/api/proxy/html_links.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"

/* Only the start of a URL decides how it is rewritten, so no more than this is held back. */
#define URL_BYTES_MAX 1024

/* ---- URLs */

static struct bytes after(struct bytes text, size_t count)
{
    return (struct bytes){text.data + count, text.size_bytes - count};
}

static bool has_host(struct bytes authority, const char *host)
{
    size_t length = strlen(host);
    return length > 0 && bytes_have_prefix(authority, host) && authority.size_bytes > length &&
           authority.data[length] == '/';
}

void links_rewrite_url(const struct links *links, struct bytes url, struct buf *out)
{
    static const char *const schemes[] = {"//", "http://", "https://"};
    bool foreign = false;
    for (size_t i = 0; i < ARRAY_LENGTH(schemes); i++) {
        if (!bytes_have_prefix(url, schemes[i]))
            continue;
        struct bytes authority = after(url, strlen(schemes[i]));
        if (has_host(authority, links->client_host)) {
            buf_printf(out, "%s%s", schemes[i], links->client_host);
            url = after(authority, strlen(links->client_host));
        } else if (has_host(authority, links->pod_host)) {
            url = after(authority, strlen(links->pod_host));
        } else {
            foreign = true;
        }
        break;
    }
    if (!foreign && bytes_have_prefix(url, "/") && !bytes_have_prefix(url, links->prefix))
        buf_append_text(out, links->prefix);
    buf_append_bytes(out, url);
}

/* ---- Pages */

enum state {
    STATE_TEXT,
    STATE_TAG_NAME,
    STATE_BEFORE_ATTRIBUTE,
    STATE_ATTRIBUTE,
    STATE_AFTER_ATTRIBUTE,
    STATE_BEFORE_VALUE,
    STATE_VALUE,
    STATE_COMMENT,
    STATE_RAW_TEXT,
};

/* The attributes that Kubernetes rewrites, and the elements on which it does so. */
static const struct {
    const char *attribute, *tags;
} url_attributes[] = {
    {"action", " form "},
    {"background", " body "},
    {"cite", " blockquote del ins q "},
    {"classid", " object "},
    {"codebase", " applet object "},
    {"data", " object "},
    {"formaction", " button input "},
    {"href", " a area base link "},
    {"icon", " command "},
    {"longdesc", " frame iframe img "},
    {"manifest", " html "},
    {"poster", " video "},
    {"profile", " head "},
    {"src", " audio embed frame iframe img input script source video "},
    {"usemap", " img input object "},
};

static bool is_among(const char *tag, const char *tags)
{
    char word[LINKS_NAME_CHARS_MAX + 3];
    TEXT_FORMAT(word, " %s ", tag);
    return strstr(tags, word) != NULL;
}

static bool holds_url(const struct links *links)
{
    for (size_t i = 0; i < ARRAY_LENGTH(url_attributes); i++)
        if (string_equal(url_attributes[i].attribute, links->attribute))
            return is_among(links->tag, url_attributes[i].tags);
    return false;
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\f' || c == '\r';
}

static char lowercase(uint8_t c)
{
    return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

static void add_to_name(char name[static LINKS_NAME_CHARS_MAX + 1], uint8_t c)
{
    size_t length = strlen(name);
    if (length == LINKS_NAME_CHARS_MAX)
        return;
    name[length] = lowercase(c);
    name[length + 1] = '\0';
}

void links_end(struct links *links, struct buf *out)
{
    if (links->url.size_bytes > 0)
        links_rewrite_url(links, (struct bytes){links->url.data, links->url.size_bytes}, out);
    buf_clear(&links->url);
    links->is_url = false;
}

static enum state end_tag(struct links *links)
{
    links->matched = 0;
    return is_among(links->tag, " script style textarea title ") ? STATE_RAW_TEXT : STATE_TEXT;
}

static enum state in_tag_name(struct links *links, uint8_t c)
{
    bool is_letter = lowercase(c) >= 'a' && lowercase(c) <= 'z';
    if (links->tag[0] == '\0' && !is_letter && c != '!')
        return c == '<' ? STATE_TAG_NAME : STATE_TEXT;
    if (c == '>')
        return end_tag(links);
    if (is_space(c) || c == '/')
        return STATE_BEFORE_ATTRIBUTE;
    add_to_name(links->tag, c);
    links->matched = 0;
    return string_equal(links->tag, "!--") ? STATE_COMMENT : STATE_TAG_NAME;
}

static enum state in_attributes(struct links *links, uint8_t c)
{
    if (c == '>')
        return end_tag(links);
    if (c == '=' && links->state != STATE_BEFORE_ATTRIBUTE)
        return STATE_BEFORE_VALUE;
    if (c == '/' || (is_space(c) && links->state == STATE_BEFORE_ATTRIBUTE))
        return STATE_BEFORE_ATTRIBUTE;
    if (is_space(c))
        return STATE_AFTER_ATTRIBUTE;
    if (links->state != STATE_ATTRIBUTE)
        links->attribute[0] = '\0';
    add_to_name(links->attribute, c);
    return STATE_ATTRIBUTE;
}

static enum state before_value(struct links *links, uint8_t c)
{
    if (is_space(c))
        return STATE_BEFORE_VALUE;
    if (c == '>')
        return end_tag(links);
    links->quote = c == '"' || c == '\'' ? c : 0;
    links->is_url = holds_url(links);
    return STATE_VALUE;
}

static enum state in_value(struct links *links, uint8_t c, struct buf *out)
{
    bool ends = links->quote != 0 ? c == links->quote : is_space(c) || c == '>';
    if (ends || links->url.size_bytes == URL_BYTES_MAX)
        links_end(links, out);
    return !ends ? STATE_VALUE : c == '>' ? end_tag(links) : STATE_BEFORE_ATTRIBUTE;
}

static enum state in_comment(struct links *links, uint8_t c)
{
    bool ends = c == '>' && links->matched == 2;
    links->matched = c != '-' ? 0 : links->matched == 0 ? 1 : 2;
    return ends ? STATE_TEXT : STATE_COMMENT;
}

/* Looks for "</" and the element's name. */
static enum state in_raw_text(struct links *links, uint8_t c)
{
    char expected = links->matched < 2 ? "</"[links->matched] : links->tag[links->matched - 2];
    links->matched = (uint8_t)(lowercase(c) == expected ? links->matched + 1 : c == '<');
    return links->matched == 2 + strlen(links->tag) ? STATE_TEXT : STATE_RAW_TEXT;
}

static enum state next_state(struct links *links, uint8_t c, struct buf *out)
{
    switch ((enum state)links->state) {
    case STATE_TAG_NAME:
        return in_tag_name(links, c);
    case STATE_BEFORE_ATTRIBUTE:
    case STATE_ATTRIBUTE:
    case STATE_AFTER_ATTRIBUTE:
        return in_attributes(links, c);
    case STATE_BEFORE_VALUE:
        return before_value(links, c);
    case STATE_VALUE:
        return in_value(links, c, out);
    case STATE_COMMENT:
        return in_comment(links, c);
    case STATE_RAW_TEXT:
        return in_raw_text(links, c);
    case STATE_TEXT:
        break;
    }
    links->tag[0] = '\0';
    return c == '<' ? STATE_TAG_NAME : STATE_TEXT;
}

void links_rewrite_page(struct links *links, struct bytes part, struct buf *out)
{
    for (size_t i = 0; i < part.size_bytes; i++) {
        uint8_t c = part.data[i];
        links->state = (uint8_t)next_state(links, c, out);
        bool opens = links->quote != 0 && c == links->quote;
        buf_append_byte(links->is_url && !opens ? &links->url : out, c);
    }
}

void links_fini(struct links *links)
{
    buf_fini(&links->url);
}
