/* Kubernetes' URL library, which follows Go's net/url. A value is the text of a valid URL. */
#include "base/array.h"
#include "base/ascii.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "src/model/cel/library.h"

enum part { SCHEME, HOST, HOSTNAME, PORT, PATH, QUERY, USER, PARTS_COUNT };

/* Returns the text before the first of `delimiters`, and leaves the rest in `*text`. */
static struct bytes take_until(struct bytes *text, const char *delimiters)
{
    size_t end = 0;
    while (end < text->size_bytes &&
           memchr(delimiters, text->data[end], strlen(delimiters)) == NULL)
        end++;
    const struct bytes before = cel_slice(*text, 0, end);
    *text = cel_slice(*text, end, text->size_bytes);
    return before;
}

static bool take(struct bytes *text, const char *prefix)
{
    const bool found = bytes_have_prefix(*text, prefix);
    *text = cel_slice(*text, found ? strlen(prefix) : 0, text->size_bytes);
    return found;
}

/* Returns the offset after the last `c`, or 0. */
static size_t after_last(struct bytes text, uint8_t c)
{
    size_t end = text.size_bytes;
    while (end > 0 && text.data[end - 1] != c)
        end--;
    return end;
}

static void split_authority(struct bytes authority, struct bytes parts[static PARTS_COUNT])
{
    const size_t start = after_last(authority, '@');
    const struct bytes host = cel_slice(authority, start, authority.size_bytes);
    const size_t port = after_last(host, ':');
    struct bytes name = host;
    if (port > (bytes_have_prefix(host, "[") ? after_last(host, ']') : 0)) {
        parts[PORT] = cel_slice(host, port, host.size_bytes);
        name.size_bytes = port - 1;
    }
    if (bytes_have_prefix(name, "[") && after_last(name, ']') == name.size_bytes)
        name = cel_slice(name, 1, name.size_bytes - 1);
    parts[USER] = cel_slice(authority, 0, start);
    parts[HOST] = host;
    parts[HOSTNAME] = name;
}

/* Returns false if the URL has neither a scheme nor an absolute path. */
static bool split(struct bytes text, struct bytes ret_parts[static PARTS_COUNT])
{
    size_t end = 0;
    for (size_t i = 0; i < PARTS_COUNT; i++)
        ret_parts[i] = cel_slice(text, 0, 0);
    text = take_until(&text, "#");
    while (end < text.size_bytes && percent_is_kept(text.data[end], "+") && text.data[end] != '_' &&
           text.data[end] != '~')
        end++;
    if (end > 0 && end < text.size_bytes && text.data[end] == ':' && cel_is_letter(text.data[0])) {
        ret_parts[SCHEME] = take_until(&text, ":");
        (void)take(&text, ":");
    }
    if (bytes_have_prefix(text, "/")) {
        if (take(&text, "//"))
            split_authority(take_until(&text, "/?"), ret_parts);
        ret_parts[PATH] = take_until(&text, "?");
    } else if (ret_parts[SCHEME].size_bytes == 0) {
        return false;
    }
    (void)take_until(&text, "?");
    (void)take(&text, "?");
    ret_parts[QUERY] = text;
    return true;
}

static const char *mention(struct cel_meter *meter, const char *before, struct bytes text,
                           const char *after)
{
    char *copy = cel_c_string(meter, text);
    utf8_repair(copy); /* An invalid escape can end within a character. */
    const char *quoted = cel_quote(meter, copy);
    return (const char *)cel_printf(meter, CEL_ERROR, "%s %s%s", before, quoted, after).text.data;
}

static const char *authority_problem(struct cel_meter *meter, const struct bytes *parts)
{
    const struct bytes host = parts[HOST], port = parts[PORT];
    if (bytes_have_prefix(host, "[") && after_last(host, ']') == 0)
        return "missing ']' in host";
    for (size_t i = 0; i < port.size_bytes; i++)
        if (!is_digit((char)port.data[i]))
            return mention(meter, "invalid port",
                           (struct bytes){port.data - 1, port.size_bytes + 1}, " after host");
    for (size_t i = 0; i < host.size_bytes; i++)
        if (host.data[i] < 0x80 && !percent_is_kept(host.data[i], "!$&'()*+,;=:[]<>\"%"))
            return mention(meter, "invalid character", cel_slice(host, i, i + 1), " in host name");
    for (size_t i = 0; i < parts[USER].size_bytes; i++)
        if (!percent_is_kept(parts[USER].data[i], "!$&'()*+,;=:%@"))
            return "net/url: invalid userinfo";
    return NULL;
}

static const char *problem_of(struct cel_meter *meter, struct bytes text)
{
    static const enum part escaped[] = {HOST, USER, PATH};
    struct bytes parts[PARTS_COUNT];
    for (size_t i = 0; i < text.size_bytes; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return "net/url: invalid control character in URL";
    if (text.size_bytes == 0 || text.data[0] == ':')
        return text.size_bytes == 0 ? "empty url" : "missing protocol scheme";
    if (!split(text, parts))
        return bytes_equal_string(text, "*") ? NULL : "invalid URI for request";
    const char *problem = authority_problem(meter, parts);
    for (size_t i = 0; i < ARRAY_LENGTH(escaped) && problem == NULL; i++) {
        buf_auto_t ignored = CEL_BUF;
        const struct bytes escape = percent_unescape(&ignored, parts[escaped[i]], false);
        if (escape.size_bytes > 0)
            problem = mention(meter, "invalid URL escape", escape, "");
    }
    return problem;
}

struct cel_value cel_parse_url(struct cel_meter *meter, struct bytes text)
{
    const char *problem =
        cel_spend(meter, 32 + 4 * text.size_bytes) ? problem_of(meter, text) : NULL;
    if (problem == NULL)
        return (struct cel_value){.kind = CEL_URL, .text = text};
    return cel_printf(meter, CEL_ERROR, "%s: %s", mention(meter, "parse", text, ""), problem);
}

/* The variant is true if only the validity is wanted. */
static struct cel_value parse(const struct cel_call *call)
{
    const struct cel_value url = cel_parse_url(call->meter, call->arguments[0].text);
    if (call->variant || url.kind == CEL_URL)
        return call->variant ? CEL_BOOL_OF(url.kind == CEL_URL) : url;
    return cel_printf(call->meter, CEL_ERROR, "URL parse error during conversion from string: %.*s",
                      CEL_TEXT(url.text));
}

/* Keeps the path if it is a valid encoding, and otherwise encodes it anew. */
static struct cel_value escape_path(struct cel_meter *meter, struct bytes path)
{
    size_t valid = 0;
    while (valid < path.size_bytes && percent_is_kept(path.data[valid], "!$&'()*+,;=:@[]%/"))
        valid++;
    if (valid == path.size_bytes || !cel_spend(meter, 8 * path.size_bytes))
        return CEL_STRING_OF(path);
    struct buf plain = CEL_BUF, out = CEL_BUF;
    (void)percent_unescape(&plain, path, false);
    percent_escape_except(&out, bytes_of_buf(&plain), "$&+,/:;=@");
    buf_fini(&plain);
    return cel_take_text(meter, CEL_STRING, &out);
}

/* Returns an error if the text is invalid, or does not decode to UTF-8. */
static struct cel_value decode(struct cel_meter *meter, struct bytes text)
{
    struct buf out = CEL_BUF;
    const bool is_valid = percent_unescape(&out, text, true).size_bytes == 0 &&
                          memchr(text.data, ';', text.size_bytes) == NULL;
    const struct cel_value decoded = cel_take_text(meter, CEL_BYTES, &out);
    return is_valid ? cel_string_of_bytes(decoded.text) : cel_error("invalid query");
}

/* As in Go, invalid parameters are left out. */
static struct cel_value parse_query(struct cel_meter *meter, struct bytes query)
{
    struct cel_builder map = {.meter = meter};
    for (; query.size_bytes > 0 && meter->halt == NULL; (void)take(&query, "&")) {
        struct bytes parameter = take_until(&query, "&");
        if (parameter.size_bytes == 0)
            continue;
        const struct cel_value key = decode(meter, take_until(&parameter, "="));
        (void)take(&parameter, "=");
        const struct cel_value value = decode(meter, parameter);
        size_t at = 0;
        while (at < map.count && !cel_equal(meter, &map.items[at], &key))
            at += 2;
        if (key.kind == CEL_ERROR || value.kind == CEL_ERROR)
            continue;
        if (at == map.count) {
            cel_append(&map, key);
            cel_append(&map, cel_collection_of(CEL_LIST, NULL, 0));
        }
        const size_t count = meter->halt == NULL ? map.items[at + 1].collection.count : 0;
        struct cel_value *values = cel_allocate_values(meter, count + 1);
        if (values == NULL)
            break;
        for (size_t i = 0; i < count; i++)
            values[i] = map.items[at + 1].collection.items[i];
        values[count] = value;
        map.items[at + 1] = cel_collection_of(CEL_LIST, values, count + 1);
    }
    return cel_build(&map, CEL_MAP);
}

static struct cel_value get_part(const struct cel_call *call)
{
    struct bytes parts[PARTS_COUNT];
    (void)cel_spend(call->meter, 16 + 2 * call->arguments[0].text.size_bytes);
    (void)split(call->arguments[0].text, parts);
    const struct bytes part = parts[call->variant];
    if (call->variant == PATH || call->variant == QUERY)
        return call->variant == PATH ? escape_path(call->meter, part)
                                     : parse_query(call->meter, part);
    if (call->variant != SCHEME)
        return CEL_STRING_OF(part);
    char *scheme = cel_c_string(call->meter, part);
    for (char *at = scheme; *at != '\0'; at++)
        *at |= 0x20; /* The characters of a scheme other than capitals have this bit already. */
    return CEL_STRING_OF(bytes_of_string(scheme));
}

static const struct cel_overload overloads[] = {
    {"url", "string -> url", parse, CEL_COST_SCAN, false},
    {"isURL", "string -> bool", parse, CEL_COST_ONE, true},
    {"getScheme", ".url -> string", get_part, .variant = SCHEME},
    {"getHost", ".url -> string", get_part, .variant = HOST},
    {"getHostname", ".url -> string", get_part, .variant = HOSTNAME},
    {"getPort", ".url -> string", get_part, .variant = PORT},
    {"getEscapedPath", ".url -> string", get_part, .variant = PATH},
    {"getQuery", ".url -> map(string, list(string))", get_part, .variant = QUERY},
};
const struct cel_library cel_urls = {overloads, ARRAY_LENGTH(overloads)};
