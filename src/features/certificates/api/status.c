/* Shows the state of certificates in the status of Ingresses and in /metrics. */
#include <inttypes.h>

#include "src/api/hooks.h"
#include "src/api/kinds/ingress_faults.h"
#include "src/features/certificates/core/certificate.h"

static void add_certificate_problems(void *context, const struct acme_certificate *certificate)
{
    struct ingress_faults *faults = context;
    faults->is_ordering |= certificate->is_ordering && certificate->problem[0] == '\0';
    ingress_fault_add(faults, INGRESS_FAULT_CERTIFICATE_FAILED, certificate->secret, "%s",
                      certificate->problem);
    ingress_fault_add(faults, INGRESS_FAULT_CERTIFICATE_EXPIRING, certificate->secret, "%s",
                      certificate->expiry_warning);
}

static void check_ingress(struct api *api, const char *ingress, struct ingress_faults *faults)
{
    core_each_certificate(api->host.core, ingress, add_certificate_problems, faults);
}

static void put_expiry(void *user, const struct acme_certificate *certificate)
{
    if (certificate->expires_wall_ms == 0)
        return;
    /* The names of objects need no escaping. */
    buf_printf(user,
               "shoal_ingress_certificate_expiration_timestamp_seconds"
               "{ingress=\"%s/%s\",secret=\"%s\"} %" PRIu64 "\n",
               certificate->namespace_name, certificate->ingress, certificate->secret,
               certificate->expires_wall_ms / 1000);
}

static void put_metrics(const struct api_host *host, struct buf *out)
{
    buf_append_text(out, "# HELP shoal_ingress_certificate_expiration_timestamp_seconds When the "
                         "certificate in a TLS Secret of an Ingress expires.\n"
                         "# TYPE shoal_ingress_certificate_expiration_timestamp_seconds gauge\n");
    core_each_certificate(host->core, NULL, put_expiry, out);
}

const struct api_hooks certificates_api = {.check_ingress = check_ingress,
                                           .put_metrics = put_metrics};
