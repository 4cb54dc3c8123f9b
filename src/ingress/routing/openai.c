/* Finds the model in a JSON body or a form, and writes responses in OpenAI's format. */
#include "routing/openai.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/percent.h"
#include "base/text.h"
#include "routing/fields.h"

enum scan_state {
    /* JSON (RFC 8259), by what comes next. */
    SCAN_ROOT,
    SCAN_FIRST_KEY, /* Or the end of the object. */
    SCAN_KEY,
    SCAN_COLON,
    SCAN_FIRST_VALUE, /* Or the end of the array. */
    SCAN_VALUE,
    SCAN_SEPARATOR,
    SCAN_END,
    SCAN_SCALAR, /* Numbers and literals are left to the server. */
    SCAN_STRING,
    SCAN_ESCAPE,
    SCAN_CODE_POINT,
    /* Forms (RFC 7578). */
    FORM_CONTENT,
    FORM_DELIMITER_END,
    FORM_HEADER,
    FORM_END,
    SCAN_MALFORMED,
};

/* ---- The current text */

static void text_add(struct openai_request *request, unsigned character)
{
    if (request->text_bytes < OPENAI_NAME_CHARS_MAX)
        request->text[request->text_bytes] =
            character > ' ' && character <= '~' ? (char)character : ' ';
    request->text_bytes++;
}

/* Ends the text, and returns it until the next one begins. */
static const char *text_take(struct openai_request *request)
{
    request->text[min_u64(request->text_bytes, OPENAI_NAME_CHARS_MAX)] = '\0';
    if (request->text_bytes > OPENAI_NAME_CHARS_MAX)
        request->text[OPENAI_NAME_CHARS_MAX - 1] = ' ';
    request->text_bytes = 0;
    return request->text;
}

static void take_name(struct openai_request *request)
{
    TEXT_COPY(request->name, text_take(request));
    request->has_name = true;
}

/* ---- JSON */

static bool is_one_of(uint8_t byte, const char *characters)
{
    return byte != 0 && strchr(characters, byte) != NULL;
}

static bool in_array(const struct openai_request *request)
{
    return request->is_array[(request->depth - 1) / 8] >> (request->depth - 1) % 8 & 1;
}

static enum scan_state open_container(struct openai_request *request, bool is_array)
{
    if (request->depth == OPENAI_DEPTH_MAX)
        return SCAN_MALFORMED;
    uint8_t *bits = &request->is_array[request->depth / 8];
    const unsigned bit = 1u << request->depth++ % 8;
    *bits = (uint8_t)(is_array ? *bits | bit : *bits & ~bit);
    return is_array ? SCAN_FIRST_VALUE : SCAN_FIRST_KEY;
}

static enum scan_state close_container(struct openai_request *request, uint8_t byte)
{
    if (byte != (in_array(request) ? ']' : '}'))
        return SCAN_MALFORMED;
    return --request->depth > 0 ? SCAN_SEPARATOR : SCAN_END;
}

static bool is_scalar_byte(uint8_t byte)
{
    return percent_is_kept(byte, "+");
}

static enum scan_state begin_value(struct openai_request *request, uint8_t byte)
{
    request->in_key = false;
    if (byte == '"')
        return SCAN_STRING;
    if (request->is_model)
        return SCAN_MALFORMED;
    if (byte == '{' || byte == '[')
        return open_container(request, byte == '[');
    return is_one_of(byte, "-0123456789tfnNI") ? SCAN_SCALAR : SCAN_MALFORMED;
}

/* A second model is rejected, because servers disagree on which one counts. */
static enum scan_state end_string(struct openai_request *request)
{
    if (request->is_model)
        take_name(request);
    request->is_model =
        string_equal(text_take(request), "model") && request->in_key && request->depth == 1;
    if (request->is_model && request->has_name)
        return SCAN_MALFORMED;
    return request->in_key ? SCAN_COLON : SCAN_SEPARATOR;
}

static enum scan_state scan_string(struct openai_request *request, uint8_t byte)
{
    if (request->state == SCAN_CODE_POINT) {
        if (!is_one_of(byte, "0123456789abcdefABCDEF"))
            return SCAN_MALFORMED;
        request->code_point =
            (uint16_t)(request->code_point << 4 | ((byte & 15) + (byte > '9' ? 9 : 0)));
        if (++request->digits_count % 4 != 0)
            return SCAN_CODE_POINT;
        text_add(request, request->code_point);
    } else if (request->state == SCAN_ESCAPE) {
        if (!is_one_of(byte, "\"\\/bfnrt"))
            return byte == 'u' ? SCAN_CODE_POINT : SCAN_MALFORMED;
        text_add(request, byte < 'a' ? byte : ' ');
    } else if (byte == '"') {
        return end_string(request);
    } else if (byte == '\\' || byte < ' ') {
        return byte == '\\' ? SCAN_ESCAPE : SCAN_MALFORMED;
    } else {
        text_add(request, byte);
    }
    return SCAN_STRING;
}

static enum scan_state scan_json(struct openai_request *request, uint8_t byte)
{
    if (request->state >= SCAN_STRING)
        return scan_string(request, byte);
    if (request->state == SCAN_SCALAR && is_scalar_byte(byte))
        return SCAN_SCALAR;
    const enum scan_state state = request->state == SCAN_SCALAR ? SCAN_SEPARATOR : request->state;
    if (is_one_of(byte, " \t\r\n"))
        return state;
    if ((state == SCAN_FIRST_KEY && byte == '}') || (state == SCAN_FIRST_VALUE && byte == ']'))
        return close_container(request, byte);
    switch (state) {
    case SCAN_ROOT:
        return byte == '{' ? open_container(request, false) : SCAN_MALFORMED;
    case SCAN_FIRST_KEY:
    case SCAN_KEY:
        request->in_key = true;
        return byte == '"' ? SCAN_STRING : SCAN_MALFORMED;
    case SCAN_COLON:
        return byte == ':' ? SCAN_VALUE : SCAN_MALFORMED;
    case SCAN_FIRST_VALUE:
    case SCAN_VALUE:
        return begin_value(request, byte);
    case SCAN_SEPARATOR:
        return byte != ','         ? close_container(request, byte)
               : in_array(request) ? SCAN_VALUE
                                   : SCAN_KEY;
    default:
        return SCAN_MALFORMED;
    }
}

/* ---- Forms */

/* Finds a parameter of a header such as `form-data; name="model"`. */
static struct bytes find_parameter(const char *header, const char *name)
{
    for (const char *at = strchr(header, ';'); at != NULL; at = strchr(at, ';')) {
        at += 1 + strspn(at + 1, " \t");
        const struct bytes key = {(const uint8_t *)at, strcspn(at, "=;")};
        at += key.size_bytes + (at[key.size_bytes] == '=');
        const bool is_quoted = *at == '"';
        at += is_quoted;
        const struct bytes value = {(const uint8_t *)at, strcspn(at, is_quoted ? "\"" : "; \t")};
        if (http1_equals_nocase(key, name))
            return value;
        at += value.size_bytes;
    }
    return bytes_of_string("");
}

/* The boundary has no CR, so a mismatch can only restart the match. */
static enum scan_state scan_content(struct openai_request *request, uint8_t byte)
{
    const bool matches = byte == (uint8_t)request->delimiter[request->matched_count];
    request->matched_count = matches ? request->matched_count + 1 : byte == '\r';
    if (request->is_model)
        text_add(request, byte);
    if (request->delimiter[request->matched_count] != '\0')
        return FORM_CONTENT;
    if (!request->is_model)
        return FORM_DELIMITER_END;
    request->text_bytes -= min_u64(request->matched_count, request->text_bytes);
    take_name(request);
    return FORM_END;
}

static enum scan_state scan_form(struct openai_request *request, uint8_t byte)
{
    static const char disposition[] = "content-disposition:";
    if (request->state == FORM_CONTENT)
        return scan_content(request, byte);
    if (request->state == FORM_DELIMITER_END)
        return byte == '\n' ? FORM_HEADER : byte == '-' ? FORM_END : FORM_DELIMITER_END;
    if (byte != '\n') {
        if (byte != '\r')
            text_add(request, byte);
        return FORM_HEADER;
    }
    const char *line = text_take(request);
    if (strncasecmp(line, disposition, strlen(disposition)) == 0)
        request->is_model = bytes_equal_string(find_parameter(line, "name"), "model");
    request->matched_count = 0;
    return line[0] == '\0' ? FORM_CONTENT : FORM_HEADER;
}

static void begin_form(struct openai_request *request, const char *content_type)
{
    const struct bytes boundary = find_parameter(content_type, "boundary");
    const bool is_valid =
        boundary.size_bytes > 0 && boundary.size_bytes <= OPENAI_BOUNDARY_CHARS_MAX;
    TEXT_FORMAT(request->delimiter, "\r\n--%.*s", BYTES_ARGS(boundary));
    request->matched_count = 2; /* The first delimiter needs no line break before it. */
    request->state = is_valid ? FORM_CONTENT : SCAN_MALFORMED;
}

/* ---- Requests */

static void take_escaped_name(struct openai_request *request, const char *text, const char *ends)
{
    buf_auto_t name = BUF_INIT;
    (void)percent_unescape(&name, (struct bytes){(const uint8_t *)text, strcspn(text, ends)},
                           false);
    for (size_t i = 0; i < name.size_bytes; i++)
        text_add(request, name.data[i]);
    if (name.size_bytes > 0)
        take_name(request);
}

static void read_target(struct openai_request *request, const struct http1_head *head)
{
    static const char catalog[] = "/models", parameter[] = "model=";
    buf_auto_t copy = BUF_INIT;
    buf_append_bytes(&copy, head->target);
    const char *at = buf_text(&copy), *query = at + strcspn(at, "?");
    const bool is_read =
        http1_equals_nocase(head->method, "GET") || http1_equals_nocase(head->method, "HEAD");
    while (is_read && !request->is_catalog && (at = strstr(at, catalog)) != NULL && at < query) {
        at += strlen(catalog);
        request->is_catalog = at == query || *at == '/';
    }
    if (request->is_catalog) {
        take_escaped_name(request, at + (*at == '/'), "?");
        return;
    }
    for (at = query; *at != '\0' && !request->has_name; at += 1 + strcspn(at + 1, "&"))
        if (string_has_prefix(at + 1, parameter))
            take_escaped_name(request, at + 1 + strlen(parameter), "&");
}

void openai_request_init(struct openai_request *request, const struct http1_head *head)
{
    static const char form[] = "multipart/form-data";
    buf_auto_t type = BUF_INIT;
    struct bytes value;
    *request = (struct openai_request){.state = SCAN_ROOT};
    if (fields_find(head, "content-type", &value))
        buf_append_bytes(&type, value);
    if (head->body == HTTP1_BODY_NONE || (head->body == HTTP1_BODY_SIZED && head->body_bytes == 0))
        read_target(request, head);
    else if (strncasecmp(buf_text(&type), form, strlen(form)) == 0)
        begin_form(request, buf_text(&type));
}

bool openai_request_scan(struct openai_request *request, struct bytes data, bool is_last)
{
    for (size_t i = 0; i < data.size_bytes && request->state < FORM_END; i++)
        request->state =
            (uint8_t)(request->state < FORM_CONTENT ? scan_json(request, data.data[i])
                                                    : scan_form(request, data.data[i]));
    return request->state != SCAN_MALFORMED &&
           (!is_last || request->state == SCAN_END || request->state == FORM_END);
}

/* ---- Responses */

/* Appends null or a string. Messages and names are ASCII, so anything else becomes a space. */
static void write_json_string(const char *text, struct buf *out)
{
    buf_append_text(out, text != NULL ? "\"" : "null");
    for (; text != NULL && *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            buf_append_byte(out, '\\');
        buf_append_byte(out, *text >= ' ' && *text <= '~' ? (uint8_t)*text : ' ');
    }
    buf_append_text(out, text != NULL ? "\"" : "");
}

void openai_write_error(unsigned status, const char *message, const char *code, struct buf *out)
{
    buf_append_text(out, "{\"error\":{\"message\":");
    write_json_string(message, out);
    buf_printf(out, ",\"type\":\"%s\",\"param\":null,\"code\":",
               status < 500 ? "invalid_request_error" : "server_error");
    write_json_string(code, out);
    buf_append_text(out, "}}");
}

void openai_write_model(const char *name, const char *owner, uint64_t created_s, struct buf *out)
{
    buf_append_text(out, "{\"id\":");
    write_json_string(name, out);
    buf_printf(out, ",\"object\":\"model\",\"created\":%" PRIu64 ",\"owned_by\":", created_s);
    write_json_string(owner, out);
    buf_append_byte(out, '}');
}
