/* WebhookClientConfig: where a webhook is served. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/kinds/admission/matching.h"
#include "src/model/validation/formats.h"

void model_check_admission_service_reference(struct model_checker *checker, json_t *service,
                                             const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "path");
    const char *rest = field_text(service, "path");
    if (rest[0] != '\0' && rest[0] != '/')
        model_check_report(checker, at, MODEL_REASON_INVALID, "must start with a '/'");
    for (size_t i = 0; rest[0] != '\0' && rest[1] != '\0'; i++) {
        MEM_AUTO char *segment = mem_strndup(rest + 1, strcspn(rest + 1, "/"));
        if (!model_format_fits(MODEL_FORMAT_SUBDOMAIN, segment))
            model_check_report(checker, at, MODEL_REASON_INVALID, "segment[%zu] must be %s", i,
                               model_format_expected(MODEL_FORMAT_SUBDOMAIN));
        rest += 1 + strlen(segment);
    }
}

static void check_url(struct model_checker *checker, const char *url, const struct model_path *path)
{
    const char *separator = strstr(url, "://"), *host = separator != NULL ? separator + 3 : "";
    const size_t host_length = strcspn(host, "/?#");
    const char *query = url + strcspn(url, "?#"), *fragment = url + strcspn(url, "#");
    const struct {
        bool holds;
        const char *problem;
    } faults[] = {
        {!string_has_prefix(url, "https:"), "'https' is the only allowed URL scheme"},
        {host_length == 0, "host must be specified"},
        {memchr(host, '@', host_length) != NULL, "user information is not permitted in the URL"},
        {strlen(fragment) > 1, "fragments are not permitted in the URL"},
        {fragment - query > 1, "query parameters are not permitted in the URL"},
    };
    for (const char *c = url; *c != '\0'; c++)
        if ((uint8_t)*c <= ' ' || *c == '\x7f') {
            model_check_report(checker, path, MODEL_REASON_REQUIRED, "url must be a valid URL");
            return;
        }
    for (size_t i = 0; i < ARRAY_LENGTH(faults); i++)
        if (faults[i].holds)
            model_check_report(checker, path, MODEL_REASON_INVALID, "%s", faults[i].problem);
}

void model_check_admission_webhook_client_config(struct model_checker *checker, json_t *config,
                                                 const struct model_path *path)
{
    const json_t *url = json_object_get(config, "url");
    if ((url == NULL) == (json_object_get(config, "service") == NULL))
        model_check_report(checker, path, MODEL_REASON_REQUIRED,
                           "exactly one of url or service is required");
    else if (url != NULL)
        check_url(checker, field_text(config, "url"), MODEL_PATH_KEY(path, "url"));
}
