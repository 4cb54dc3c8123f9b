/* The kinds of automatic HTTPS (docs/adr/0087). An administrator describes a certificate authority
 * in a shoal.dev/v1 ACMEIssuer. The nodes keep their state in ACMEAccounts and ACMEOrders. */
#include "src/features/certificates/model/acme.h"

#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/validation/name.h"
#include "src/model/kinds/common.h"

/* ---- ACMEIssuer */

static bool is_one_word(const char *text)
{
    while (*text > ' ' && *text <= '~')
        text++;
    return *text == '\0';
}

static void check_bundle(struct model_checker *checker, const json_t *object,
                         const struct model_path *path)
{
    buf_auto_t pem = BUF_INIT;
    base64_decode(field_text(object, "caBundle"), &pem);
    if (pem.size_bytes > 0 && strstr(buf_text(&pem), "-----BEGIN CERTIFICATE-----") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "caBundle"), MODEL_REASON_INVALID,
                           "must be base64-encoded PEM certificates");
}

/* clang-format off */
/* clang-format on */

void model_check_acme_domain(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const json_t *names = json_object_get(object, "namespaces");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_text(json_array_get(names, i));
        if (!string_equal(name, "*") && !model_is_namespace_name(name))
            model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "namespaces"), i),
                               MODEL_REASON_INVALID, "must be the name of a namespace, or \"*\"");
    }
}

void model_check_acme_rfc2136(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *server = field_text(object, "nameserver"), *colon = strchr(server, ':');
    if (!is_one_word(server) || strpbrk(server, "[/") != NULL ||
        (colon != NULL && strchr(colon + 1, ':') == NULL))
        model_check_report(checker, MODEL_PATH_KEY(path, "nameserver"), MODEL_REASON_INVALID,
                           "must be a host name or an IP address, without a port");
}

void model_check_acme_httpreq(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *endpoint = field_text(object, "endpoint");
    if ((!string_has_prefix(endpoint, "https://") && !string_has_prefix(endpoint, "http://")) ||
        !is_one_word(endpoint) || strpbrk(endpoint, "@?#") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "endpoint"), MODEL_REASON_INVALID,
                           "must be an http or https URL without credentials or a query");
    check_bundle(checker, object, path);
}

void model_check_acme_dns01(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const json_t *domains = json_object_get(object, "domains");
    const bool has_rfc2136 = json_object_get(object, "rfc2136") != NULL;
    if (has_rfc2136 == (json_object_get(object, "httpreq") != NULL))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must have exactly one of rfc2136 and httpreq");
    else if (has_rfc2136 && json_object_get(object, "secretName") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "secretName"), MODEL_REASON_REQUIRED,
                           "is required for the TSIG key");
    for (size_t i = 0; i < json_array_size(domains); i++) {
        const json_t *item = json_array_get(domains, i);
        if (field_find(domains, "name", field_text(item, "name")) != item)
            model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "domains"), i),
                               MODEL_REASON_DUPLICATE, "repeats the name of an earlier domain");
    }
}

void model_check_acme_issuer_spec(struct model_checker *checker, json_t *object,
                                  const struct model_path *path)
{
    const char *server = field_text(object, "server"), *email = model_json_text(object, "email");
    if (!string_has_prefix(server, "https://") || !is_one_word(server))
        model_check_report(checker, MODEL_PATH_KEY(path, "server"), MODEL_REASON_INVALID,
                           "must be the https URL of an ACME directory");
    if (email != NULL && (strchr(email, '@') == NULL || !is_one_word(email)))
        model_check_report(checker, MODEL_PATH_KEY(path, "email"), MODEL_REASON_INVALID,
                           "must be an email address, such as admin@example.com");
    check_bundle(checker, object, path);
}

static const struct model_column issuer_columns[] = {
    {"Server", "string", false, NULL, "spec.server"},
    {"Email", "string", false, NULL, "spec.email"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_acmeissuer = {
    .kind = MODEL_KIND_ACMEISSUER,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "ACMEIssuer",
    .plural = "acmeissuers",
    .singular = "acmeissuer",
    .writable = true,
    .apply_priority = 1, /* Apply an issuer before the Ingresses that use it. */
    .schema = &model_schema_acme_issuer,
    .columns = issuer_columns,
    .columns_count = ARRAY_LENGTH(issuer_columns),
};

/* ---- ACMEAccount: the account key, and what each namespace has used of its budgets */

static const struct model_column account_columns[] = {
    {"Server", "string", false, NULL, "spec.server"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_acmeaccount = {
    .kind = MODEL_KIND_ACMEACCOUNT,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "ACMEAccount",
    .plural = "acmeaccounts",
    .singular = "acmeaccount",
    .sealed = true,
    .columns = account_columns,
    .columns_count = ARRAY_LENGTH(account_columns),
};

/* ---- ACMEOrder: the progress and the backoff of one TLS Secret */

static const struct model_column order_columns[] = {
    {"Secret", "string", false, NULL, "spec.secret"},
    {"State", "string", false, NULL, "status.state"},
    {"Next attempt", "string", false, NULL, "status.nextAttempt"},
    MODEL_COLUMN_AGE,
    {"Message", "string", true, NULL, "status.message"},
};

const struct model_kind_info model_kind_acmeorder = {
    .kind = MODEL_KIND_ACMEORDER,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "ACMEOrder",
    .plural = "acmeorders",
    .singular = "acmeorder",
    .sealed = true,
    .columns = order_columns,
    .columns_count = ARRAY_LENGTH(order_columns),
};
