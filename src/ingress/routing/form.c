#include "routing/form.h"

#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/percent.h"
#include "base/text.h"
#include "http1/head.h"

enum form_state {
    STATE_START,     /* In the first delimiter. */
    STATE_DELIMITED, /* After a delimiter, a line break or "--" must follow. */
    STATE_HEADER,
    STATE_CONTENT,
    STATE_END,
};

/* ---- Header fields */

struct parameter {
    struct bytes key, value;
};

/* Takes one `; key="value"` from the start of `*text`. Returns false if it is malformed, or if a
 * parser that ignores quotes or honors escapes could find another parameter in it. */
static bool take_parameter(const char **text, struct parameter *ret_parameter)
{
    const char *key = *text + 1 + strspn(*text + 1, " "), *end = key + strcspn(key, "=;\" \t");
    if (*end != '=')
        return false;
    const bool is_quoted = end[1] == '"';
    const char *value = end + 1 + is_quoted;
    const size_t value_bytes = strcspn(value, is_quoted ? "\"" : ";\" \t");
    const char *semicolon = memchr(value, ';', value_bytes);
    if ((is_quoted && (value[value_bytes] != '"' || (value + value_bytes)[-1] == '\\')) ||
        (semicolon != NULL && strcspn(semicolon, "=") < strcspn(semicolon, "\"")))
        return false;
    *ret_parameter = (struct parameter){{(const uint8_t *)key, (size_t)(end - key)},
                                        {(const uint8_t *)value, value_bytes}};
    *text = value + value_bytes + is_quoted;
    return **text == ';' || **text == '\0';
}

/* Returns true for text that no server would unescape or split. */
static bool is_plain(struct bytes text, size_t chars_max, const char *punctuation)
{
    for (size_t i = 0; i < text.size_bytes; i++)
        if (!percent_is_kept(text.data[i], punctuation))
            return false;
    return text.size_bytes > 0 && text.size_bytes <= chars_max;
}

/* Reads a value such as `form-data; name="file"; filename="a.wav"`. */
static bool read_disposition(struct form *form, const char *text)
{
    static const char type[] = "form-data;";
    struct parameter parameter;
    if (form->name[0] != '\0' || !string_has_prefix(text, type))
        return false;
    for (text += strlen(type) - 1; *text != '\0';) {
        if (!take_parameter(&text, &parameter))
            return false;
        if (bytes_equal_string(parameter.key, "filename") ||
            bytes_equal_string(parameter.key, "filename*"))
            form->is_file = true;
        else if (bytes_equal_string(parameter.key, "name") && form->name[0] == '\0' &&
                 !form->is_file && is_plain(parameter.value, FORM_NAME_CHARS_MAX, "[]"))
            TEXT_FORMAT(form->name, "%.*s", BYTES_ARGS(parameter.value));
        else
            return false;
    }
    return form->name[0] != '\0';
}

/* Folded lines are rejected, and so are nested forms, whose parts some servers treat as fields. */
static bool read_header(struct form *form, const char *line)
{
    const struct bytes name = {(const uint8_t *)line, strcspn(line, ":")};
    if (line[name.size_bytes] != ':' || !is_plain(name, FORM_NAME_CHARS_MAX, ""))
        return false;
    const char *value = line + name.size_bytes + 1;
    value += strspn(value, " \t");
    if (http1_equals_nocase(name, "content-disposition"))
        return read_disposition(form, value);
    return strcasestr(line, "disposition") == NULL && strcasestr(value, "multipart/") == NULL;
}

/* ---- Delimiters */

static const char *bare_delimiter(const struct form *form)
{
    return form->delimiter + strlen("\r\n");
}

/* Returns how much of the bare delimiter matches after `byte`, if `count` bytes did before it. */
static uint8_t match_bare(const struct form *form, uint8_t count, uint8_t byte)
{
    const char *bare = bare_delimiter(form);
    while (count > 0 && (uint8_t)bare[count] != byte)
        count = form->bare_fallbacks[count];
    return (uint8_t)bare[count] == byte ? count + 1 : 0;
}

bool form_init(struct form *form, const char *content_type)
{
    struct parameter parameter;
    *form = (struct form){.state = STATE_START, .matched_count = strlen("\r\n")};
    for (const char *at = content_type + strcspn(content_type, ";"); *at != '\0';) {
        if (!take_parameter(&at, &parameter))
            return false;
        if (!http1_equals_nocase(parameter.key, "boundary"))
            continue;
        if (form->boundary[0] != '\0' || !is_plain(parameter.value, FORM_BOUNDARY_CHARS_MAX, "'+"))
            return false;
        TEXT_FORMAT(form->boundary, "%.*s", BYTES_ARGS(parameter.value));
    }
    TEXT_FORMAT(form->delimiter, "\r\n--%s", form->boundary);
    for (size_t i = 1; bare_delimiter(form)[i] != '\0'; i++)
        form->bare_fallbacks[i + 1] =
            match_bare(form, form->bare_fallbacks[i], (uint8_t)bare_delimiter(form)[i]);
    return form->boundary[0] != '\0';
}

/* ---- Scanning */

static void enter(struct form *form, enum form_state state)
{
    form->state = (uint8_t)state;
    form->text_bytes = form->matched_count = form->bare_count = 0;
}

static void text_add(struct form *form, uint8_t byte)
{
    if (form->text_bytes < FORM_LINE_CHARS_MAX)
        form->text[form->text_bytes] = (char)byte;
    form->text_bytes++;
}

/* A preamble is not allowed. A server that expects JSON could take it for the whole body. */
static enum form_event scan_start(struct form *form, uint8_t byte)
{
    if (byte != (uint8_t)form->delimiter[form->matched_count++])
        return FORM_MALFORMED;
    if (form->delimiter[form->matched_count] == '\0')
        enter(form, STATE_DELIMITED);
    return FORM_MORE;
}

static enum form_event scan_delimited(struct form *form, uint8_t byte)
{
    text_add(form, byte);
    if (form->text_bytes < 2)
        return FORM_MORE;
    const bool is_last = memcmp(form->text, "--", 2) == 0;
    if (!is_last && memcmp(form->text, "\r\n", 2) != 0)
        return FORM_MALFORMED;
    form->name[0] = '\0';
    form->is_file = false;
    enter(form, is_last ? STATE_END : STATE_HEADER);
    return FORM_MORE;
}

static enum form_event scan_header(struct form *form, uint8_t byte)
{
    const bool follows_return = form->text_bytes > 0 && form->text[form->text_bytes - 1] == '\r';
    if (follows_return != (byte == '\n') || byte == 0 || form->text_bytes == FORM_LINE_CHARS_MAX)
        return FORM_MALFORMED;
    if (byte != '\n') {
        text_add(form, byte);
        return FORM_MORE;
    }
    form->text[form->text_bytes - 1] = '\0';
    const bool is_blank = form->text[0] == '\0';
    enter(form, is_blank ? STATE_CONTENT : STATE_HEADER);
    const bool is_valid = is_blank ? form->name[0] != '\0'
                                   : strstr(form->text, bare_delimiter(form)) == NULL &&
                                         read_header(form, form->text);
    return is_valid ? FORM_MORE : FORM_MALFORMED;
}

/* Some servers begin a part at a delimiter that follows a bare LF, or no line break at all. */
static enum form_event scan_content(struct form *form, uint8_t byte)
{
    /* The boundary has no CR, so a mismatch can only restart this match. */
    const bool matches = byte == (uint8_t)form->delimiter[form->matched_count];
    form->matched_count = matches ? form->matched_count + 1 : byte == '\r';
    form->bare_count = match_bare(form, form->bare_count, byte);
    text_add(form, byte);
    if (bare_delimiter(form)[form->bare_count] != '\0')
        return FORM_MORE;
    if (form->delimiter[form->matched_count] != '\0')
        return FORM_MALFORMED;
    form->value =
        (struct bytes){(const uint8_t *)form->text,
                       min_u64(form->text_bytes - form->matched_count, FORM_LINE_CHARS_MAX)};
    enter(form, STATE_DELIMITED);
    return FORM_PART;
}

enum form_event form_scan(struct form *form, uint8_t byte)
{
    switch ((enum form_state)form->state) {
    case STATE_START:
        return scan_start(form, byte);
    case STATE_DELIMITED:
        return scan_delimited(form, byte);
    case STATE_HEADER:
        return scan_header(form, byte);
    case STATE_CONTENT:
        return scan_content(form, byte);
    case STATE_END:
        break;
    }
    return byte == '\r' || byte == '\n' ? FORM_MORE : FORM_MALFORMED;
}

bool form_is_complete(const struct form *form)
{
    return form->state == STATE_END;
}
