#include "src/features/certificates/model/acme_annotations.h"

#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kube/kubernetes.h"
#include "model/units/timestamp.h"
#include "src/features/certificates/model/acme.h"

#define TLS_ACME       "kubernetes.io/tls-acme"
#define CERT_MANAGER   "cert-manager.io/"
#define CLUSTER_ISSUER CERT_MANAGER "cluster-issuer"
#define ISSUER         CERT_MANAGER "issuer"
#define RENEW_BEFORE   CERT_MANAGER "renew-before"
#define RENEW_PERCENT  CERT_MANAGER "renew-before-percentage"

/* Returns 0 if `text` is not a duration. */
static uint64_t duration_of(const char *text)
{
    struct error ignored = ERROR_INIT;
    uint64_t duration_ms = 0;
    return duration_parse(text, &duration_ms, &ignored) == 0 ? duration_ms : 0;
}

/* Returns 0 if `text` is not a number from 1 to 99. */
static uint32_t percent_of(const char *text)
{
    size_t length = strlen(text);
    return length <= 2 && strspn(text, "0123456789") == length ? (uint32_t)strtoul(text, NULL, 10)
                                                               : 0;
}

struct model_acme_request model_acme_request_of(const struct model_pairs *annotations)
{
    struct model_acme_request request = {
        .issuer = model_pairs_get(annotations, CLUSTER_ISSUER),
        .renew_before_ms = duration_of(model_pairs_text(annotations, RENEW_BEFORE)),
        .renew_before_percent = percent_of(model_pairs_text(annotations, RENEW_PERCENT)),
    };
    if (request.issuer == NULL)
        request.issuer = model_pairs_get(annotations, ISSUER);
    if (request.issuer == NULL && string_equal(model_pairs_text(annotations, TLS_ACME), "true"))
        request.issuer = "";
    return request;
}

static void check_annotation(struct model_checker *checker, const char *key, const char *value,
                             const struct model_path *path)
{
    static const char *const flags[] = {"true", "false", NULL};
    static const char *const honored[] = {CLUSTER_ISSUER, ISSUER, RENEW_BEFORE, RENEW_PERCENT,
                                          NULL};
    if (string_equal(key, TLS_ACME) && !string_in_list(value, flags))
        model_check_ratcheted(checker, path, MODEL_REASON_INVALID, "must be \"true\" or \"false\"");
    else if (string_equal(key, RENEW_BEFORE) && duration_of(value) == 0)
        model_check_ratcheted(checker, path, MODEL_REASON_INVALID,
                              "must be a duration, such as \"720h\"");
    else if (string_equal(key, RENEW_PERCENT) && percent_of(value) == 0)
        model_check_ratcheted(checker, path, MODEL_REASON_INVALID,
                              "must be an integer from 1 to 99");
    else if (string_has_prefix(key, CERT_MANAGER) && !string_in_list(key, honored))
        model_check_warn(checker, path, "is ignored");
}

static bool names_secret(const json_t *ingress)
{
    JSON_ARRAY_FOREACH (entry, field_at(ingress, "spec.tls"))
        if (field_text(entry, "secretName")[0] != '\0')
            return true;
    return false;
}

void model_check_acme_annotations(struct model_checker *checker, const json_t *ingress,
                                  const struct model_path *path)
{
    json_t *annotations = field_at(ingress, "metadata.annotations");
    JSON_OBJECT_FOREACH (key, value, annotations)
        check_annotation(checker, key, json_text(value), MODEL_PATH_MAP_KEY(path, key));
    KUBE_LOCAL_TREE(object_meta, metadata, json_object_get(ingress, "metadata"));
    if (model_acme_request_of(&metadata->annotations).issuer != NULL && !names_secret(ingress))
        model_check_warn(checker, path,
                         "no certificate is ordered, because spec.tls has no secretName");
}
