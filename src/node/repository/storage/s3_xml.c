/* Reads the XML responses of S3. Their elements of interest have no attributes and never contain an
 * element of the same name, so a search for tags is enough. */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"
#include "repository/s3.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/rfc3339.h"

#define KEY_BYTES_MAX 1024 /* S3's limit. */

static const uint8_t *find(struct bytes xml, const char *text)
{
    return xml.size_bytes > 0 ? memmem(xml.data, xml.size_bytes, text, strlen(text)) : NULL;
}

static struct bytes after(struct bytes xml, const uint8_t *at)
{
    return (struct bytes){at, (size_t)(xml.data + xml.size_bytes - at)};
}

/* Returns the contents of the next element `name`, and advances `xml` past it. */
static bool next_element(struct bytes *xml, const char *name, struct bytes *ret_contents)
{
    char tag[64];
    TEXT_FORMAT(tag, "<%s>", name);
    const uint8_t *start = find(*xml, tag);
    if (start == NULL)
        return false;
    start += strlen(tag);
    TEXT_FORMAT(tag, "</%s>", name);
    const uint8_t *end = find(after(*xml, start), tag);
    if (end == NULL)
        return false;
    *ret_contents = (struct bytes){start, (size_t)(end - start)};
    *xml = after(*xml, end + strlen(tag));
    return true;
}

static struct bytes element(struct bytes xml, const char *name)
{
    struct bytes contents = {.data = NULL};
    (void)next_element(&xml, name, &contents);
    return contents;
}

/* Decodes the entity or ASCII character reference that starts `text`. Returns its length, or 0. */
static size_t decode_reference(struct bytes text, uint8_t *ret_byte)
{
    static const char *const entities[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&apos;"};
    char number[8] = "", *end = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(entities); i++)
        if (bytes_have_prefix(text, entities[i])) {
            *ret_byte = (uint8_t)"&<>\"'"[i];
            return strlen(entities[i]);
        }
    if (!bytes_have_prefix(text, "&#"))
        return 0;
    memcpy(number, text.data, text.size_bytes < 7 ? text.size_bytes : 7);
    bool is_hex = number[2] == 'x';
    unsigned long code = strtoul(number + 2 + is_hex, &end, is_hex ? 16 : 10);
    if (*end != ';' || code == 0 || code > 127)
        return 0;
    *ret_byte = (uint8_t)code;
    return (size_t)(end + 1 - number);
}

static void decode_text(struct bytes text, struct buf *out)
{
    buf_clear(out);
    while (text.size_bytes > 0) {
        uint8_t byte = text.data[0];
        size_t size_bytes = byte == '&' ? decode_reference(text, &byte) : 0;
        buf_append_byte(out, byte);
        text = after(text, text.data + (size_bytes > 0 ? size_bytes : 1));
    }
}

void s3_element_text(struct bytes xml, const char *name, char *ret_text, size_t size_bytes)
{
    struct buf text;
    buf_init(&text, size_bytes - 1);
    decode_text(element(xml, name), &text);
    for (size_t i = 0; i < text.size_bytes; i++)
        ret_text[i] = text.data[i] >= ' ' && text.data[i] <= '~' ? (char)text.data[i] : '?';
    ret_text[text.size_bytes] = '\0';
    buf_fini(&text);
}

static int malformed(struct error *error)
{
    return error_set(error, ERROR_CORRUPT,
                     "the server's response is not a valid listing of an S3 bucket");
}

/* Visits one Contents or CommonPrefixes element. `key` is scratch space. */
static int visit_element(struct bytes xml, bool is_directory, const char *prefix,
                         const struct storage_listing *listing, struct buf *key,
                         struct error *error)
{
    struct storage_entry entry = {.is_directory = is_directory, .xml = xml};
    struct bytes size = element(xml, "Size");
    struct timespec modified;
    decode_text(element(xml, is_directory ? "Prefix" : "Key"), key);
    if (key->size_bytes == 0 || key->overflowed || !string_has_prefix(buf_text(key), prefix) ||
        !json_scan_number(size, &entry.size_bytes))
        return malformed(error);
    if (rfc3339_parse(element(xml, "LastModified"), &modified))
        entry.modified_ms = rfc3339_to_ms(modified);
    if (is_directory && key->size_bytes > strlen(prefix) && key->data[key->size_bytes - 1] == '/')
        key->data[key->size_bytes - 1] = '\0';
    entry.name = buf_text(key) + strlen(prefix);
    return listing->visit(listing->context, &entry, error);
}

void s3_append_list_query(struct buf *query, const char *prefix, bool is_nested,
                          const struct buf *token)
{
    if (token->size_bytes > 0) {
        percent_append(query, "continuation-token=", buf_text(token));
        buf_append_byte(query, '&');
    }
    buf_printf(query, "%slist-type=2&prefix=", is_nested ? "" : "delimiter=%2F&");
    percent_escape(query, prefix);
}

int s3_parse_listing(struct bytes xml, const char *prefix, const struct storage_listing *listing,
                     struct buf *token, struct error *error)
{
    struct buf key;
    struct bytes files = xml, directories = xml, item;
    struct bytes truncated = element(xml, "IsTruncated");
    bool has_more = bytes_equal_string(truncated, "true");
    decode_text(element(xml, "NextContinuationToken"), token);
    if (find(xml, "</ListBucketResult>") == NULL || token->overflowed ||
        (has_more ? buf_text(token)[0] == '\0' : !bytes_equal_string(truncated, "false")))
        return malformed(error);
    if (!has_more)
        buf_clear(token);
    int result = 0;
    buf_init(&key, KEY_BYTES_MAX);
    while (result == 0 && next_element(&files, "Contents", &item))
        result = visit_element(item, false, prefix, listing, &key, error);
    while (result == 0 && next_element(&directories, "CommonPrefixes", &item))
        result = visit_element(item, true, prefix, listing, &key, error);
    buf_fini(&key);
    return result;
}
