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
    SCAN_MALFORMED,
};

static const char malformed[] = "The request body is not a JSON object or a well-formed form.";
static const char ambiguous[] =
    "The request must name one model, in a field named exactly 'model'.";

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

static const char *text_take_bytes(struct openai_request *request, struct bytes data)
{
    for (size_t i = 0; i < data.size_bytes; i++)
        text_add(request, data.data[i]);
    return text_take(request);
}

/* ---- The model's field */

/* Returns true if the key is "model". Rejects the request if only some servers would take it for
 * that: Go ignores case, its newer decoder also "_" and "-", C stops at a NUL, and form parsers
 * read "model[]" as a list. */
static bool is_model_key(struct openai_request *request, const char *key)
{
    static const char word[] = "model";
    size_t count = 0;
    const char *at = key;
    if (string_equal(key, word))
        return true;
    for (; *at != '\0' && count < strlen(word); at++) {
        if ((*at | 0x20) == word[count])
            count++;
        else if (strchr(" _-", *at) == NULL)
            return false;
    }
    at += strspn(at, "_-");
    if (count == strlen(word) ? *at == '\0' || strchr(" [.", *at) != NULL
                              : strlen(key) == OPENAI_NAME_CHARS_MAX)
        request->problem = ambiguous;
    return false;
}

/* The query may repeat the body's model. A second one in the body is rejected even if it is equal,
 * because a server could make a list of the two. */
static void take_name(struct openai_request *request, const char *name)
{
    if (request->has_name &&
        (request->body_has_name || !request->has_body || !string_equal(request->name, name)))
        request->problem = ambiguous;
    TEXT_COPY(request->name, name);
    request->has_name = true;
    request->body_has_name = request->has_body;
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

static enum scan_state end_string(struct openai_request *request)
{
    const char *text = text_take(request);
    if (request->is_model)
        take_name(request, text);
    request->is_model = request->in_key && request->depth == 1 && is_model_key(request, text);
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

/* ---- Embedded requests */

/* A server that rejects a head may continue to read the connection, wherever it has stopped.
 * llama.cpp does so after a long header. It would then run a request that is embedded in a header
 * or a form, whatever its path. JSON cannot hold one, because its strings have no line breaks. */
static void reject_request_line(struct openai_request *request, uint8_t byte)
{
    static const char version[] = " HTTP/1.";
    if (byte == ' ' || byte == '\t')
        request->version_count = 1;
    else if (byte != (uint8_t)version[request->version_count++])
        request->version_count = 0;
    if (version[request->version_count] != '\0')
        return;
    request->version_count = 0;
    request->problem = "Headers and forms must not contain the request line of an HTTP request.";
}

static void check_header_values(struct openai_request *request, const struct http1_head *head)
{
    for (size_t i = 0; i < head->fields_count; i++) {
        for (size_t at = 0; at < head->fields[i].value.size_bytes; at++)
            reject_request_line(request, head->fields[i].value.data[at]);
        request->version_count = 0;
    }
}

/* ---- Forms */

static void scan_form(struct openai_request *request, uint8_t byte)
{
    reject_request_line(request, byte);
    const enum form_event event = form_scan(&request->form, byte);
    if (event == FORM_MALFORMED)
        request->problem = malformed;
    if (event != FORM_PART || !is_model_key(request, request->form.name))
        return;
    take_name(request, text_take_bytes(request, request->form.value));
    if (request->form.is_file)
        request->problem = ambiguous;
}

/* ---- Requests */

/* Decodes `text` up to one of `ends`, and returns it like `text_take`. */
static const char *unescape(struct openai_request *request, const char *text, const char *ends)
{
    buf_auto_t decoded = BUF_INIT;
    (void)percent_unescape(&decoded, (struct bytes){(const uint8_t *)text, strcspn(text, ends)},
                           false);
    return text_take_bytes(request, bytes_of_buf(&decoded));
}

/* Some servers prefer the query to the body, and some split it at semicolons too. A value can span
 * the parameters that follow, so reading on after a second model would take quadratic time. */
static void read_query(struct openai_request *request, const char *at)
{
    while (request->problem == NULL && *at++ != '\0') {
        const char *end = at + strcspn(at, "=&;");
        if (is_model_key(request, unescape(request, at + strspn(at, "+"), "=&;+")))
            take_name(request, *end == '=' ? unescape(request, end + 1, "&") : "");
        at = end + strcspn(end, "&;");
    }
}

/* Returns true if the path ends with "/models" or "/models/NAME". */
static bool read_catalog_path(struct openai_request *request, const char *at)
{
    static const char catalog[] = "/models";
    const char *query = at + strcspn(at, "?");
    while ((at = strstr(at, catalog)) != NULL && at < query) {
        at += strlen(catalog);
        if (*at == '/' && at + 1 < query)
            take_name(request, unescape(request, at + 1, "?"));
        if (*at == '/' || at == query)
            return true;
    }
    return false;
}

static void read_fields(struct openai_request *request, const struct http1_head *head)
{
    static const char form[] = "multipart/form-data";
    buf_auto_t type = BUF_INIT;
    struct bytes value;
    if (fields_find(head, "content-type", &value))
        buf_append_bytes(&type, value);
    request->is_form = strncasecmp(buf_text(&type), form, strlen(form)) == 0;
    if (request->is_form && !form_init(&request->form, buf_text(&type)))
        request->problem = "The form needs one boundary of letters, digits and -_.+ characters.";
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, "content-encoding") &&
            !http1_equals_nocase(head->fields[i].value, "identity"))
            request->problem = "The request body must not be compressed.";
}

void openai_request_init(struct openai_request *request, const struct http1_head *head)
{
    buf_auto_t target = BUF_INIT;
    const bool may_have_body = head->body == HTTP1_BODY_CHUNKED || head->body_bytes > 0;
    const bool is_read =
        http1_equals_nocase(head->method, "GET") || http1_equals_nocase(head->method, "HEAD");
    *request = (struct openai_request){.state = SCAN_ROOT};
    buf_append_bytes(&target, head->target);
    request->is_catalog =
        is_read && !may_have_body && read_catalog_path(request, buf_text(&target));
    if (!request->is_catalog)
        read_query(request, buf_text(&target) + strcspn(buf_text(&target), "?"));
    check_header_values(request, head);
    if (may_have_body)
        read_fields(request, head);
}

static void check_end(struct openai_request *request)
{
    if (request->is_form ? !form_is_complete(&request->form) : request->state != SCAN_END)
        request->problem = malformed;
    else if (request->has_name && !request->body_has_name)
        request->problem = "The request body must name the model.";
}

bool openai_request_scan(struct openai_request *request, struct bytes data, bool is_last)
{
    request->has_body = request->has_body || data.size_bytes > 0;
    for (size_t i = 0; i < data.size_bytes && request->problem == NULL; i++) {
        if (request->is_form)
            scan_form(request, data.data[i]);
        else if ((request->state = (uint8_t)scan_json(request, data.data[i])) == SCAN_MALFORMED)
            request->problem = request->is_model ? ambiguous : malformed;
    }
    if (is_last && request->has_body && request->problem == NULL)
        check_end(request);
    return request->problem == NULL;
}

void openai_write_content_type(const struct openai_request *request, struct buf *out)
{
    if (request->is_form)
        buf_printf(out, "Content-Type: multipart/form-data; boundary=%s\r\n",
                   request->form.boundary);
    else
        buf_append_text(out, "Content-Type: application/json\r\n");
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
