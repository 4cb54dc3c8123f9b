#include "src/model/decode/cors_annotations.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"

#define KEY(name) MODEL_INGRESS_ANNOTATION name

#define DIGITS     "0123456789"
#define LOWERCASE  "abcdefghijklmnopqrstuvwxyz"
#define LETTERS    LOWERCASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define SEPARATORS ", \t\r\n"

#define ORIGINS_BYTES_MAX 8192
#define NAMES_BYTES_MAX   2048

/* The defaults of ingress-nginx. */
#define DEFAULT_METHODS "GET, PUT, POST, DELETE, PATCH, OPTIONS"
#define DEFAULT_HEADERS                                                                            \
    "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,"     \
    "Range,Authorization"
#define DEFAULT_AGE_S "1728000"
/* The clients of OpenAI and Anthropic send a dozen headers of their own. The asterisk does not
 * cover Authorization, or any header of a request with cookies. */
#define MODEL_HEADERS DEFAULT_HEADERS ",X-Api-Key,*"

/* Returns the next item of a list and moves `list` past it. The item is empty at the end. */
static struct bytes take_item(const char **list)
{
    const char *start = *list + strspn(*list, SEPARATORS);
    *list = start + strcspn(start, SEPARATORS);
    return (struct bytes){(const uint8_t *)start, (size_t)(*list - start)};
}

/* `item` must be followed by a separator or a NUL. A browser sends "null" for a sandboxed page or
 * a local file (RFC 6454 7.3). */
static bool is_origin(struct bytes item)
{
    const char *start = (const char *)item.data;
    if (bytes_equal_string(item, "*") || bytes_equal_string(item, "null"))
        return true;
    const char *at = start + strspn(start, LOWERCASE DIGITS "+-.");
    if (at == start || !string_has_prefix(at, "://"))
        return false;
    const char *host = at + (string_has_prefix(at, "://*.") ? strlen("://*.") : strlen("://"));
    at = host + strspn(host, LETTERS DIGITS "-._");
    if (host[0] == '[' && host[1 + strspn(host + 1, DIGITS "abcdefABCDEF:")] == ']')
        at = strchr(host, ']') + 1;
    if (at > host && at[0] == ':' && strspn(at + 1, DIGITS) > 0)
        at += 1 + strspn(at + 1, DIGITS);
    return at > host && at == start + item.size_bytes;
}

bool model_cors_is_origins(const char *text)
{
    if (strlen(text) > ORIGINS_BYTES_MAX ||
        (text[0] != '\0' && text[strspn(text, SEPARATORS)] == '\0'))
        return false;
    for (struct bytes item; (item = take_item(&text)).size_bytes > 0;)
        if (!is_origin(item))
            return false;
    return true;
}

bool model_cors_is_names(const char *text)
{
    const size_t length = strlen(text);
    return length <= NAMES_BYTES_MAX && strspn(text, LETTERS DIGITS "-_.*" SEPARATORS) == length;
}

bool model_cors_is_age(const char *text)
{
    const size_t length = strlen(text);
    return string_equal(text, "-1") || (length < 11 && strspn(text, DIGITS) == length);
}

/* An empty annotation counts as a missing one, as in ingress-nginx. */
static const char *decode_origins(struct derivation *decoder, const char *text)
{
    buf_auto_t list = BUF_INIT;
    if (text == NULL || text[0] == '\0')
        return "*";
    for (struct bytes item; (item = take_item(&text)).size_bytes > 0;) {
        if (bytes_equal_string(item, "*"))
            return "*";
        if (is_origin(item) && list.size_bytes + item.size_bytes <= ORIGINS_BYTES_MAX)
            buf_printf(&list, "%.*s,", BYTES_ARGS(item));
    }
    return derive_text(decoder, buf_text(&list));
}

/* Appends the edit that replaces a field. A YAML block may have put line breaks into `value`. */
static void set_field(struct buf *edits, const char *name, const char *value)
{
    size_t length = strlen(value += strspn(value, SEPARATORS));
    while (length > 0 && strchr(SEPARATORS, value[length - 1]) != NULL)
        length--;
    if (length == 0)
        return;
    buf_printf(edits, "-Access-Control-%s\n+Access-Control-%s: ", name, name);
    for (size_t i = 0; i < length; i++)
        buf_append_byte(edits, value[i] < ' ' ? ' ' : (uint8_t)value[i]);
    buf_append_byte(edits, '\n');
}

static const char *value_or(const char *value, bool (*fits)(const char *), const char *fallback)
{
    return value != NULL && value[0] != '\0' && fits(value) ? value : fallback;
}

/* A page must know a key to use such a model, so it may have any origin. A model that trusts an
 * address or a cookie instead would be open to every page that its users visit. */
static bool is_model_with_keys(const struct model_pairs *annotations)
{
    return model_pairs_get(annotations, MODEL_ANNOTATION_SERVED_MODEL) != NULL &&
           model_pairs_get(annotations, KEY("auth-type")) != NULL &&
           !string_equal(model_pairs_text(annotations, KEY("satisfy")), "any");
}

struct model_ingress_cors model_decode_cors(struct derivation *decoder,
                                            const struct model_pairs *annotations)
{
    const char *methods = model_pairs_get(annotations, KEY("cors-allow-methods"));
    const char *headers = model_pairs_get(annotations, KEY("cors-allow-headers"));
    const char *exposed = model_pairs_get(annotations, KEY("cors-expose-headers"));
    const char *age_s = model_pairs_get(annotations, KEY("cors-max-age"));
    buf_auto_t edits = BUF_INIT;
    const char *enable = model_pairs_get(annotations, KEY("enable-cors"));
    const bool is_model = model_pairs_get(annotations, MODEL_ANNOTATION_SERVED_MODEL) != NULL;
    if (enable != NULL ? !string_equal(enable, "true") : !is_model_with_keys(annotations))
        return (struct model_ingress_cors){"", ""};
    if (enable != NULL &&
        !string_equal(model_pairs_text(annotations, KEY("cors-allow-credentials")), "false"))
        set_field(&edits, "Allow-Credentials", "true");
    set_field(&edits, "Allow-Methods", value_or(methods, model_cors_is_names, DEFAULT_METHODS));
    set_field(&edits, "Allow-Headers",
              value_or(headers, model_cors_is_names, is_model ? MODEL_HEADERS : DEFAULT_HEADERS));
    set_field(&edits, "Expose-Headers", value_or(exposed, model_cors_is_names, ""));
    set_field(&edits, "Max-Age", value_or(age_s, model_cors_is_age, DEFAULT_AGE_S));
    return (struct model_ingress_cors){
        .origins = decode_origins(decoder, model_pairs_get(annotations, KEY("cors-allow-origin"))),
        .edits = derive_text(decoder, buf_text(&edits))};
}
