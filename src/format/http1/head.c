#include "http1/head.h"

#include <string.h>

#include "base/bytes.h"
#include "src/format/http1/find_last.h"

/* Maximum digits of Content-Length. A size of 2^63 or more would overflow in some servers. */
#define BODY_DIGITS_MAX 18

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + ('a' - 'A')) : byte;
}

static bool text_equal(struct bytes a, struct bytes b)
{
    if (a.size_bytes != b.size_bytes)
        return false;
    for (size_t i = 0; i < a.size_bytes; i++)
        if (lower(a.data[i]) != lower(b.data[i]))
            return false;
    return true;
}

bool http1_equals_nocase(struct bytes text, const char *word)
{
    return text_equal(text, bytes_of_string(word));
}

static struct bytes trim(struct bytes text)
{
    while (text.size_bytes > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text.data++;
        text.size_bytes--;
    }
    while (text.size_bytes > 0 &&
           (text.data[text.size_bytes - 1] == ' ' || text.data[text.size_bytes - 1] == '\t'))
        text.size_bytes--;
    return text;
}

bool http1_list_has(struct bytes list, struct bytes word)
{
    while (list.size_bytes > 0) {
        const uint8_t *comma = memchr(list.data, ',', list.size_bytes);
        size_t size_bytes = comma != NULL ? (size_t)(comma - list.data) : list.size_bytes;
        if (text_equal(trim((struct bytes){list.data, size_bytes}), word))
            return true;
        size_bytes += comma != NULL;
        list.data += size_bytes;
        list.size_bytes -= size_bytes;
    }
    return false;
}

static bool list_has(struct bytes list, const char *word)
{
    return http1_list_has(list, bytes_of_string(word));
}

/* Returns true for a token (RFC 9110 5.6.2). */
static bool is_token(struct bytes text)
{
    static const char punctuation[] = "!#$%&'*+-.^_`|~";
    for (size_t i = 0; i < text.size_bytes; i++) {
        uint8_t byte = text.data[i];
        if (!((byte >= '0' && byte <= '9') || (lower(byte) >= 'a' && lower(byte) <= 'z') ||
              (byte != 0 && strchr(punctuation, byte) != NULL)))
            return false;
    }
    return text.size_bytes > 0;
}

/* Returns true if a field value has no control character but tab. Another parser might treat CR, LF
 * or NUL as a terminator. */
static bool is_value(struct bytes text)
{
    for (size_t i = 0; i < text.size_bytes; i++)
        if ((text.data[i] < ' ' && text.data[i] != '\t') || text.data[i] == 0x7f)
            return false;
    return true;
}

/* Removes and returns the next line of `input`. `find_end` has verified that there is one. */
static struct bytes take_line(struct bytes *input)
{
    const uint8_t *end = memchr(input->data, '\n', input->size_bytes);
    size_t size_bytes = (size_t)(end - input->data) + 1;
    bool has_cr = size_bytes > 1 && end[-1] == '\r';
    struct bytes line = {input->data, size_bytes - (has_cr ? 2 : 1)};
    input->data += size_bytes;
    input->size_bytes -= size_bytes;
    return line;
}

/* Finds the empty line. Each LF must follow a CR unless `lenient` is set. A bare CR is rejected
 * when its line is parsed. The search is repeated whenever more input arrives, so it rejects a
 * request with too many lines before it is complete. */
static enum http1_verdict find_end(struct bytes input, bool lenient, size_t *ret_size_bytes)
{
    size_t at = 0;
    if (input.size_bytes == 0)
        return HTTP1_MORE;
    for (size_t lines_count = 0;; lines_count++) {
        if (lines_count > 1 + HTTP1_FIELDS_MAX && !lenient)
            return HTTP1_REJECTED;
        const uint8_t *end = memchr(input.data + at, '\n', input.size_bytes - at);
        if (end == NULL)
            return input.size_bytes > HTTP1_HEAD_BYTES_MAX ? HTTP1_REJECTED : HTTP1_MORE;
        size_t line_bytes = (size_t)(end - input.data) - at;
        bool has_cr = line_bytes > 0 && end[-1] == '\r';
        if ((!has_cr && !lenient) || at + line_bytes >= HTTP1_HEAD_BYTES_MAX)
            return HTTP1_REJECTED;
        at += line_bytes + 1;
        if (line_bytes == (has_cr ? 1 : 0)) {
            *ret_size_bytes = at;
            return HTTP1_COMPLETE;
        }
    }
}

/* ---- Fields */

/* Framing information collected while the fields are parsed. */
struct lengths {
    bool sized, chunked, unknown_coding;
    unsigned hosts_count;
};

static bool read_length(struct bytes value, uint64_t *ret_bytes)
{
    uint64_t bytes = 0;
    if (value.size_bytes == 0 || value.size_bytes > BODY_DIGITS_MAX)
        return false;
    for (size_t i = 0; i < value.size_bytes; i++) {
        if (value.data[i] < '0' || value.data[i] > '9')
            return false;
        bytes = 10 * bytes + (uint64_t)(value.data[i] - '0');
    }
    *ret_bytes = bytes;
    return true;
}

/* Records a field that affects parsing. Returns false if it is invalid or an illegal duplicate. */
static bool note_field(struct http1_head *head, const struct http1_field *field,
                       struct lengths *lengths)
{
    if (http1_equals_nocase(field->name, "content-length")) {
        if (lengths->sized || !read_length(field->value, &head->body_bytes))
            return false;
        lengths->sized = true;
    } else if (http1_equals_nocase(field->name, "transfer-encoding")) {
        if (lengths->chunked || lengths->unknown_coding)
            return false;
        lengths->chunked = http1_equals_nocase(field->value, "chunked");
        lengths->unknown_coding = !lengths->chunked;
    } else if (http1_equals_nocase(field->name, "connection")) {
        head->closes = head->closes || list_has(field->value, "close");
        if (head->is_1_0 && list_has(field->value, "keep-alive"))
            head->closes = false;
        head->upgrades = head->upgrades || list_has(field->value, "upgrade");
    } else if (http1_equals_nocase(field->name, "upgrade")) {
        head->protocol = field->value;
    } else if (http1_equals_nocase(field->name, "host")) {
        head->host = field->value;
        lengths->hosts_count++;
    } else if (http1_equals_nocase(field->name, "expect")) {
        head->expects_continue = http1_equals_nocase(field->value, "100-continue");
    }
    return true;
}

static bool read_fields(struct http1_head *head, struct bytes lines, struct lengths *lengths)
{
    head->closes = head->is_1_0;
    for (;;) {
        struct bytes line = take_line(&lines);
        if (line.size_bytes == 0)
            return true;
        if (head->is_lenient && (line.data[0] == ' ' || line.data[0] == '\t'))
            continue;
        const uint8_t *colon = memchr(line.data, ':', line.size_bytes);
        bool is_full = head->fields_count == HTTP1_FIELDS_MAX;
        if (colon == NULL || (is_full && !head->is_lenient))
            return false;
        size_t name_bytes = (size_t)(colon - line.data);
        struct http1_field left_out;
        struct http1_field *field = is_full ? &left_out : &head->fields[head->fields_count++];
        field->name = (struct bytes){line.data, name_bytes};
        field->value = trim((struct bytes){colon + 1, line.size_bytes - name_bytes - 1});
        /* This also rejects folded lines, because their leading space is invalid in a name. */
        if (!is_token(field->name) || !is_value(field->value) || !note_field(head, field, lengths))
            return false;
    }
}

/* ---- Requests */

/* Returns the byte at `*at`, decoding a percent-encoded dot or slash. In that case, advances `*at`
 * to its last digit. */
static uint8_t take_path_byte(struct bytes target, size_t *at)
{
    const uint8_t *text = target.data + *at;
    if (text[0] != '%' || *at + 2 >= target.size_bytes || text[1] != '2' ||
        (lower(text[2]) != 'e' && lower(text[2]) != 'f'))
        return text[0];
    *at += 2;
    return lower(text[2]) == 'e' ? '.' : '/';
}

/* Detects ".." segments, also when encoded as "%2e%2e%2f". A route for "/a" must not reach "/b"
 * through "/a/../b". */
static bool has_dot_dot(struct bytes target)
{
    size_t dots = 0, others = 0;
    for (size_t i = 0; i <= target.size_bytes; i++) {
        uint8_t byte = i < target.size_bytes ? take_path_byte(target, &i) : '/';
        if (byte == '/' || byte == '?') {
            if (dots == 2 && others == 0)
                return true;
            if (byte == '?')
                return false;
            dots = others = 0;
        } else if (byte == '.') {
            dots++;
        } else {
            others++;
        }
    }
    return false;
}

/* Splits an absolute-form target, "http://host/path", into host and path (RFC 9112 3.2.2). */
static bool split_target(struct http1_head *head, struct bytes *ret_host)
{
    static const char scheme[] = "http://";
    struct bytes *target = &head->target;
    *ret_host = (struct bytes){0};
    if (target->size_bytes > 0 && target->data[0] == '/')
        return true;
    if (target->size_bytes == 1 && target->data[0] == '*')
        return http1_equals_nocase(head->method, "OPTIONS");
    size_t at = sizeof(scheme) - 1;
    if (target->size_bytes <= at || !http1_equals_nocase((struct bytes){target->data, at}, scheme))
        return false;
    const uint8_t *slash = memchr(target->data + at, '/', target->size_bytes - at);
    if (slash == NULL || slash == target->data + at)
        return false;
    size_t path_at = (size_t)(slash - target->data);
    *ret_host = (struct bytes){target->data + at, path_at - at};
    *target = (struct bytes){slash, target->size_bytes - path_at};
    return true;
}

static unsigned read_request_line(struct http1_head *head, struct bytes line)
{
    const uint8_t *first = memchr(line.data, ' ', line.size_bytes);
    const uint8_t *last = find_last(line, ' ');
    if (first == last) /* The line has fewer than two spaces. */
        return 400;
    struct bytes version = {last + 1, line.size_bytes - (size_t)(last + 1 - line.data)};
    head->method = (struct bytes){line.data, (size_t)(first - line.data)};
    head->target = (struct bytes){first + 1, (size_t)(last - first - 1)};
    if (version.size_bytes != 8 || memcmp(version.data, "HTTP/", 5) != 0)
        return 400;
    if (memcmp(version.data + 5, "1.", 2) != 0 || version.data[7] > '1' || version.data[7] < '0')
        return 505;
    head->is_1_0 = version.data[7] == '0';
    if (!is_token(head->method) || !is_value(head->target) ||
        memchr(head->target.data, ' ', head->target.size_bytes) != NULL ||
        memchr(head->target.data, '\t', head->target.size_bytes) != NULL ||
        memchr(head->target.data, '#', head->target.size_bytes) != NULL)
        return 400;
    return http1_equals_nocase(head->method, "CONNECT") ? 405 : 0;
}

static bool is_host(struct bytes host)
{
    for (size_t i = 0; i < host.size_bytes; i++)
        if (host.data[i] <= ' ' || strchr("/\\?#@,", host.data[i]) != NULL)
            return false;
    return true;
}

/* Determines the body framing (RFC 9112 6.3). Rejects Content-Length with chunking, and chunking in
 * HTTP/1.0, which enable request smuggling. */
static unsigned choose_body(struct http1_head *head, const struct lengths *lengths)
{
    if (lengths->unknown_coding)
        return 501;
    if (lengths->chunked && (lengths->sized || head->is_1_0))
        return 400;
    if (lengths->chunked)
        head->body = HTTP1_BODY_CHUNKED;
    else if (lengths->sized && head->body_bytes > 0)
        head->body = HTTP1_BODY_SIZED;
    return 0;
}

static enum http1_verdict read_request(struct bytes input, bool forwards,
                                       struct http1_head *ret_head, unsigned *ret_status)
{
    struct lengths lengths = {0};
    struct bytes host;
    size_t size_bytes = 0;
    enum http1_verdict verdict = find_end(input, false, &size_bytes);
    *ret_status = input.size_bytes >= HTTP1_HEAD_BYTES_MAX ? 431 : 400;
    /* Reject other protocols, such as TLS, at the first byte; they may never send a line end. */
    if (input.size_bytes > 0 && input.data[0] != '\r' && !is_token((struct bytes){input.data, 1}))
        return HTTP1_REJECTED;
    if (verdict != HTTP1_COMPLETE)
        return verdict;
    *ret_head = (struct http1_head){.size_bytes = size_bytes};
    struct bytes lines = {input.data, size_bytes};
    *ret_status = read_request_line(ret_head, take_line(&lines));
    if (*ret_status != 0)
        return HTTP1_REJECTED;
    *ret_status = 400;
    if (lines.size_bytes == 0 || !split_target(ret_head, &host) ||
        !read_fields(ret_head, lines, &lengths) || lengths.hosts_count > 1 ||
        !is_host(ret_head->host))
        return HTTP1_REJECTED;
    if (forwards &&
        (has_dot_dot(ret_head->target) || (lengths.hosts_count == 0 && !ret_head->is_1_0)))
        return HTTP1_REJECTED;
    /* The target's host takes precedence (RFC 9112 3.2.2). A backend might not agree. */
    if (host.size_bytes > 0 && (forwards ? !text_equal(host, ret_head->host) : !is_host(host)))
        return HTTP1_REJECTED;
    if (host.size_bytes > 0)
        ret_head->host = host;
    /* Ignore h2c upgrades, which would let the client reach unchecked hosts and paths. */
    ret_head->upgrades =
        ret_head->upgrades && ret_head->protocol.size_bytes > 0 &&
        !http1_list_has(ret_head->protocol, (struct bytes){(const uint8_t *)"h2c", 3});
    *ret_status = choose_body(ret_head, &lengths);
    return *ret_status == 0 ? HTTP1_COMPLETE : HTTP1_REJECTED;
}

enum http1_verdict http1_read_request(struct bytes input, struct http1_head *ret_head,
                                      unsigned *ret_status)
{
    return read_request(input, true, ret_head, ret_status);
}

enum http1_verdict http1_read_request_as_server(struct bytes input, struct http1_head *ret_head,
                                                unsigned *ret_status)
{
    return read_request(input, false, ret_head, ret_status);
}

/* ---- Responses */

static bool read_status_line(struct http1_head *head, struct bytes line)
{
    if (line.size_bytes < 12 || memcmp(line.data, "HTTP/1.", 7) != 0 ||
        (line.data[7] != '0' && line.data[7] != '1') || line.data[8] != ' ')
        return false;
    for (int i = 9; i < 12; i++) {
        if (line.data[i] < '0' || line.data[i] > '9')
            return false;
        head->status = 10 * head->status + (unsigned)(line.data[i] - '0');
    }
    head->is_1_0 = line.data[7] == '0';
    head->reason = trim((struct bytes){line.data + 12, line.size_bytes - 12});
    return head->status >= 100 && is_value(head->reason) &&
           (line.size_bytes == 12 || line.data[12] == ' ');
}

static enum http1_verdict read_response(struct bytes input, struct bytes method, bool lenient,
                                        struct http1_head *ret_head)
{
    struct lengths lengths = {0};
    size_t size_bytes = 0;
    if (input.size_bytes > 0 && input.data[0] != 'H') /* Not HTTP. */
        return HTTP1_REJECTED;
    /* CGI programs often end lines with LF. That is safe, because a proxy rewrites the head. */
    enum http1_verdict verdict = find_end(input, true, &size_bytes);
    if (verdict != HTTP1_COMPLETE)
        return verdict;
    *ret_head = (struct http1_head){.size_bytes = size_bytes, .is_lenient = lenient};
    struct bytes lines = {input.data, size_bytes};
    if (!read_status_line(ret_head, take_line(&lines)) || lines.size_bytes == 0 ||
        !read_fields(ret_head, lines, &lengths) || choose_body(ret_head, &lengths) != 0)
        return HTTP1_REJECTED;
    bool bodiless = ret_head->status < 200 || ret_head->status == 204 || ret_head->status == 304 ||
                    http1_equals_nocase(method, "HEAD");
    if (bodiless)
        ret_head->body = HTTP1_BODY_NONE;
    else if (!lengths.chunked && !lengths.sized)
        ret_head->body = HTTP1_BODY_TO_END;
    ret_head->closes = ret_head->closes || ret_head->body == HTTP1_BODY_TO_END;
    ret_head->upgrades = ret_head->status == 101;
    return HTTP1_COMPLETE;
}

enum http1_verdict http1_read_response(struct bytes input, struct bytes method,
                                       struct http1_head *ret_head)
{
    return read_response(input, method, false, ret_head);
}

enum http1_verdict http1_read_response_as_client(struct bytes input, struct http1_head *ret_head)
{
    return read_response(input, (struct bytes){0}, true, ret_head);
}
