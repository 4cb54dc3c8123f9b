/* Validates and decodes an Ingress's authentication, address lists and rate limits. */
#include "src/model/decode/access_annotations.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "src/model/decode/forward_auth.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/formats.h"

#define KEY(name) MODEL_INGRESS_ANNOTATION name

#define REALM_BYTES_MAX 256
/* ingress-nginx's default. */
#define BURST_MULTIPLIER 5

/* ---- Values */

/* Parses a comma-separated list. Stores the ranges in `ret_ranges`, unless it is NULL. Returns
 * their number, or 0 if the list is invalid. */
static size_t parse_ranges(const char *text, struct cidr *ret_ranges)
{
    for (size_t count = 0; count < MODEL_INGRESS_RANGES_MAX; text++) {
        static const char spaces[] = " \t\r\n";
        char item[64];
        struct cidr range;
        struct error ignored = ERROR_INIT;
        text += strspn(text, spaces);
        size_t length = strspn(text, "0123456789abcdefABCDEF.:/");
        TEXT_FORMAT(item, "%.*s", (int)length, text);
        if (length >= sizeof(item) || cidr_parse(item, &range, &ignored) < 0)
            return 0;
        if (ret_ranges != NULL)
            ret_ranges[count] = range;
        count++;
        text += length + strspn(text + length, spaces);
        if (*text != ',')
            return *text == '\0' ? count : 0;
    }
    return 0;
}

static bool is_ranges(const char *text)
{
    return parse_ranges(text, NULL) > 0;
}

static bool is_optional_ranges(const char *text)
{
    return text[0] == '\0' || is_ranges(text);
}

static bool is_count(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length < 7 && strspn(text, "0123456789") == length;
}

static bool is_auth_type(const char *text)
{
    return STRING_IS_ONE_OF(text, "basic", MODEL_AUTH_TYPE_KEYS);
}

bool model_is_api_key(const char *text)
{
    size_t length = 0;
    while (text[length] > ' ' && text[length] <= '~' && text[length] != ':')
        length++;
    return text[length] == '\0' && length > 0 && length <= MODEL_API_KEY_CHARS_MAX;
}

static bool is_secret_type(const char *text)
{
    return STRING_IS_ONE_OF(text, "auth-file", "auth-map");
}

static bool is_satisfy(const char *text)
{
    return STRING_IS_ONE_OF(text, "all", "any");
}

/* Returns the name in "NAME" or "NAMESPACE/NAME". */
static const char *secret_name(const char *text)
{
    const char *slash = strchr(text, '/');
    return slash != NULL ? slash + 1 : text;
}

static bool is_secret(const char *text)
{
    return model_format_fits(MODEL_FORMAT_SUBDOMAIN, secret_name(text));
}

/* Returns true if the text needs no escapes in a quoted-string (RFC 9110 5.6.4). */
static bool is_realm(const char *text)
{
    size_t length = 0;
    while ((unsigned char)text[length] >= ' ' && strchr("\"\\\x7f", text[length]) == NULL)
        length++;
    return text[length] == '\0' && length <= REALM_BYTES_MAX;
}

/* ---- Validation */

#define RANGES                                                                                     \
    "must be a list of at most 1024 addresses or CIDRs, such as \"10.0.0.0/8, 192.0.2.1\""
#define COUNT "must be an integer from 0 to 999999"

static const struct annotation {
    const char *name;
    bool (*fits)(const char *value);
    const char *problem;
} annotations[] = {
    {"auth-type", is_auth_type, "must be \"basic\" or \"" MODEL_AUTH_TYPE_KEYS "\""},
    {"auth-secret", is_secret, "must be the name of a Secret"},
    {"auth-secret-type", is_secret_type, "must be \"auth-file\" or \"auth-map\""},
    {"auth-realm", is_realm, "must be one line of at most 256 bytes, without '\"' and '\\'"},
    {"auth-url", model_is_auth_url,
     "must be http://SERVICE.NAMESPACE.svc:PORT/PATH, https://$host/PATH, or a URL that an Ingress "
     "of this namespace serves, and have no other variables"},
    {"auth-signin", model_is_signin_url,
     "must be a URL without a fragment, whose variables are $host, $http_host, $scheme, "
     "$request_uri, $escaped_request_uri or $request_method"},
    {"auth-signin-redirect-param", model_is_signin_parameter,
     "must be the name of a query parameter"},
    {"auth-method", model_is_auth_method, "must be \"GET\", \"HEAD\" or \"POST\""},
    {"auth-response-headers", model_is_auth_response_fields,
     "must be a list of header names without '_', and without Host and hop-by-hop headers"},
    {"allowlist-source-range", is_ranges, RANGES},
    {"whitelist-source-range", is_ranges, RANGES},
    {"denylist-source-range", is_ranges, RANGES},
    {"satisfy", is_satisfy, "must be \"all\" or \"any\""},
    {"limit-rps", is_count, COUNT},
    {"limit-rpm", is_count, COUNT},
    {"limit-connections", is_count, COUNT},
    {"limit-burst-multiplier", is_count, COUNT},
    {"limit-allowlist", is_optional_ranges, RANGES},
    {"limit-whitelist", is_optional_ranges, RANGES},
};

static const struct annotation *find_annotation(const char *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(annotations); i++)
        if (string_equal(name, annotations[i].name))
            return &annotations[i];
    return NULL;
}

bool model_is_access_annotation(const char *name)
{
    return find_annotation(name) != NULL || string_has_prefix(name, "auth-");
}

/* Returns the annotation's value, or NULL. */
static const char *value_of(const struct kube_object_meta *metadata, const char *key)
{
    return model_pairs_get(&metadata->annotations, key);
}

static void check_authentication(const struct kube_object_meta *metadata,
                                 model_access_report *report, void *context)
{
    static const char *const dependents[] = {KEY("auth-secret"), KEY("auth-secret-type"),
                                             KEY("auth-realm")};
    const char *namespace_name = metadata->namespace_name;
    const char *type = value_of(metadata, KEY("auth-type"));
    const char *secret = value_of(metadata, KEY("auth-secret"));
    for (size_t i = 0; i < ARRAY_LENGTH(dependents) && type == NULL; i++)
        if (value_of(metadata, dependents[i]) != NULL)
            report(context, dependents[i], MODEL_REASON_INVALID,
                   "requires auth-type: basic; without it, requests would not be authenticated");
    if (type != NULL && secret == NULL)
        report(context, KEY("auth-type"), MODEL_REASON_INVALID,
               "requires auth-secret, which names the Secret with the users or keys");
    if (type != NULL && string_equal(type, MODEL_AUTH_TYPE_KEYS) &&
        value_of(metadata, KEY("auth-secret-type")) != NULL)
        report(context, KEY("auth-secret-type"), MODEL_REASON_INVALID,
               "applies only to auth-type: basic");
    if (secret != NULL && namespace_name[0] != '\0' && strchr(secret, '/') != NULL &&
        !(string_has_prefix(secret, namespace_name) && secret[strlen(namespace_name)] == '/'))
        report(context, KEY("auth-secret"), MODEL_REASON_FORBIDDEN,
               "must name a Secret in the Ingress's own namespace");
}

static void check_forward_auth(const struct kube_object_meta *metadata, model_access_report *report,
                               void *context)
{
    static const char *const dependents[] = {KEY("auth-signin"), KEY("auth-signin-redirect-param"),
                                             KEY("auth-method"), KEY("auth-response-headers")};
    const char *url = value_of(metadata, KEY("auth-url"));
    for (size_t i = 0; i < ARRAY_LENGTH(dependents) && url == NULL; i++)
        if (value_of(metadata, dependents[i]) != NULL)
            report(context, dependents[i], MODEL_REASON_INVALID,
                   "requires auth-url; without it, requests would not be authenticated");
    if (url != NULL && value_of(metadata, KEY("auth-type")) != NULL)
        report(context, KEY("auth-url"), MODEL_REASON_INVALID, "cannot be combined with auth-type");
}

void model_check_access(const struct kube_object_meta *metadata, model_access_report *report,
                        void *context)
{
    const char *allowlist = value_of(metadata, KEY("allowlist-source-range"));
    const char *whitelist = value_of(metadata, KEY("whitelist-source-range"));
    KUBE_FOREACH (pair, metadata->annotations) {
        const char *key = pair.key;
        if (!string_has_prefix(key, KEY("")) || !model_is_access_annotation(key + strlen(KEY(""))))
            continue;
        const struct annotation *annotation = find_annotation(key + strlen(KEY("")));
        if (annotation == NULL)
            report(context, key, MODEL_REASON_NOT_SUPPORTED,
                   "is not supported: requests would not be authenticated");
        else if (!annotation->fits(pair.value))
            report(context, key, MODEL_REASON_INVALID, annotation->problem);
    }
    if (allowlist != NULL && whitelist != NULL && !string_equal(allowlist, whitelist))
        report(context, KEY("whitelist-source-range"), MODEL_REASON_INVALID,
               "must not differ from allowlist-source-range, which is its newer name");
    check_authentication(metadata, report, context);
    check_forward_auth(metadata, report, context);
}

/* ---- Decoding */

struct decoding {
    struct derivation *decoder;
    const struct kube_object_meta *metadata;
    struct model_ingress_access access;
};

/* Leaving out an invalid limit or `satisfy` admits no client that the other annotations exclude. */
static void note_problem(void *context, const char *key, enum model_reason reason,
                         const char *message)
{
    struct decoding *decoding = context;
    char text[512];
    if (decoding->access.is_closed)
        return;
    decoding->access.is_closed =
        !string_has_prefix(key, KEY("limit-")) && !string_equal(key, KEY("satisfy"));
    TEXT_FORMAT(text, "the annotation %.200s %s", key, message);
    decoding->access.problem = derive_text(decoding->decoder, text);
}

static struct model_ingress_ranges decode_ranges(struct decoding *decoding, const char *key,
                                                 const char *older_key)
{
    const char *text = value_of(decoding->metadata, key);
    if (text == NULL)
        text = value_of(decoding->metadata, older_key);
    size_t count = text != NULL ? parse_ranges(text, NULL) : 0;
    if (count == 0)
        return (struct model_ingress_ranges){.count = 0};
    struct cidr *items = MODEL_ARENA_ARRAY(&decoding->decoder->arena, struct cidr, count);
    return (struct model_ingress_ranges){items, parse_ranges(text, items)};
}

static uint32_t decode_count(const struct kube_object_meta *metadata, const char *key,
                             uint32_t missing)
{
    const char *text = value_of(metadata, key);
    return text != NULL && is_count(text) ? (uint32_t)strtoul(text, NULL, 10) : missing;
}

static bool has_value(const struct kube_object_meta *metadata, const char *key, const char *value)
{
    const char *text = value_of(metadata, key);
    return text != NULL && string_equal(text, value);
}

struct model_ingress_access model_decode_access(struct derivation *decoder,
                                                const struct kube_object_meta *metadata)
{
    struct decoding decoding = {decoder, metadata, {.secret = "", .realm = "", .problem = ""}};
    struct model_ingress_access *access = &decoding.access;
    const char *secret = value_of(metadata, KEY("auth-secret"));
    const char *realm = value_of(metadata, KEY("auth-realm"));
    model_check_access(metadata, note_problem, &decoding);
    access->forward = model_decode_forward_auth(
        decoder, access->is_closed ? &(struct model_pairs){.count = 0} : &metadata->annotations);
    if (access->is_closed)
        return *access;
    access->allowed =
        decode_ranges(&decoding, KEY("allowlist-source-range"), KEY("whitelist-source-range"));
    access->denied = decode_ranges(&decoding, KEY("denylist-source-range"), "");
    access->secret = secret != NULL ? derive_text(decoder, secret_name(secret)) : "";
    if (has_value(metadata, KEY("auth-type"), MODEL_AUTH_TYPE_KEYS))
        access->secret_format = MODEL_AUTH_SECRET_KEYS;
    else if (has_value(metadata, KEY("auth-secret-type"), "auth-map"))
        access->secret_format = MODEL_AUTH_SECRET_USERS;
    access->realm = derive_text(decoder, realm);
    access->satisfy_any = has_value(metadata, KEY("satisfy"), "any");
    access->requests_per_second = decode_count(metadata, KEY("limit-rps"), 0);
    access->requests_per_minute = decode_count(metadata, KEY("limit-rpm"), 0);
    access->connections = decode_count(metadata, KEY("limit-connections"), 0);
    access->burst_multiplier =
        decode_count(metadata, KEY("limit-burst-multiplier"), BURST_MULTIPLIER);
    access->unlimited = decode_ranges(&decoding, KEY("limit-allowlist"), KEY("limit-whitelist"));
    return *access;
}
