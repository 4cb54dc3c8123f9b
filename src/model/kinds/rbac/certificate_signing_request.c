/* certificates.k8s.io/v1 CertificateSigningRequest: a request for a certificate from a signer that
 * runs outside Shoal. */
#include <string.h>

#include "base/base64.h"
#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

/* Returns true for a name such as "example.com/signer". */
static bool is_signer_name(const char *name)
{
    buf_auto_t domain = BUF_INIT;
    const char *slash = strchr(name, '/');
    buf_append(&domain, name, strcspn(name, "/"));
    return slash != NULL && strchr(buf_text(&domain), '.') != NULL &&
           model_format_fits(MODEL_FORMAT_SUBDOMAIN, buf_text(&domain)) &&
           model_format_fits(MODEL_FORMAT_SUBDOMAIN, slash + 1);
}

void model_check_certificate_signing_request_spec(struct model_checker *checker, json_t *spec,
                                                  const struct model_path *path)
{
    const char *signer = field_text(spec, "signerName");
    buf_auto_t pem = BUF_INIT;
    base64_decode(field_text(spec, "request"), &pem);
    const char *begin = strstr(buf_text(&pem), "-----BEGIN CERTIFICATE REQUEST-----");
    if (begin == NULL || strstr(begin, "-----END CERTIFICATE REQUEST-----") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "request"), MODEL_REASON_INVALID,
                           "must be a PEM block of type CERTIFICATE REQUEST");
    if (!is_signer_name(signer) || string_equal(signer, "kubernetes.io/legacy-unknown"))
        model_check_report(checker, MODEL_PATH_KEY(path, "signerName"), MODEL_REASON_INVALID,
                           "must be a domain and a path, such as example.com/signer");
    else if (string_has_prefix(signer, "kubernetes.io/"))
        model_check_warn(
            checker, MODEL_PATH_KEY(path, "signerName"),
            "Shoal issues no certificates; use `shoal access create NAME` to create credentials");
}

static void fill_duration(const json_t *object, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    int64_t duration_s = field_number(object, "spec.expirationSeconds", 0);
    if (duration_s > 0)
        buf_append_text(&cell->text, duration_format((uint64_t)duration_s * 1000, text));
}

static void fill_condition(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%s%s%s",
               field_condition(object, "Denied")[0] != '\0'     ? "Denied"
               : field_condition(object, "Approved")[0] != '\0' ? "Approved"
                                                                : "Pending",
               field_condition(object, "Failed")[0] != '\0' ? ",Failed" : "",
               field_text(object, "status.certificate")[0] != '\0' ? ",Issued" : "");
}

static const struct model_column columns[] = {
    MODEL_COLUMN_AGE,
    {"SignerName", "string", false, NULL, "spec.signerName"},
    {"Requestor", "string", false, NULL, "spec.username"},
    {"RequestedDuration", "string", false, fill_duration, NULL},
    {"Condition", "string", false, fill_condition, NULL},
};

static const char *const selectable[] = {"spec.signerName", NULL};

const struct model_kind_info model_kind_certificatesigningrequest = {
    .kind = MODEL_KIND_CERTIFICATESIGNINGREQUEST,
    MODEL_GROUP_VERSION("certificates.k8s.io", "v1"),
    .name = "CertificateSigningRequest",
    .plural = "certificatesigningrequests",
    .singular = "certificatesigningrequest",
    .short_name = "csr",
    .writable = true,
    .name_is_segment = true,
    .schema = &model_schema_certificate_signing_request,
    .selectable = selectable,
    MODEL_LIST(columns),
};
