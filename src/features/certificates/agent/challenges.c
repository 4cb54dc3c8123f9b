#include "src/features/certificates/agent/challenges.h"

#include "base/bytes.h"
#include "base/text.h"
#include "ingress/feed.h"
#include "model/decode/ingress.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/features/certificates/core/certificate.h"

struct challenges {
    const struct model_ingress *ingress;
    size_t index; /* Of the TLS entry. */
    struct buf *frames;
};

static void put_challenge(void *context, const char *host, const char *token, const char *response)
{
    const struct challenges *challenges = context;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s %s %s/%s %zu", host, token, challenges->ingress->namespace_name,
               challenges->ingress->name, challenges->index);
    ingress_put_frame(challenges->frames, INGRESS_CHALLENGE, bytes_of_buf(&key),
                      bytes_of_string(response));
}

/* Returns true if no earlier TLS entry names the same Secret. */
static bool is_first_use(const struct model_ingress *ingress, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (string_equal(ingress->certificates[i].secret, ingress->certificates[index].secret))
            return false;
    return true;
}

void challenges_put(struct agent *agent, const struct model_ingress *ingress, struct buf *frames)
{
    (void)core_services(agent->core); /* For the owners of the hosts. */
    for (size_t i = 0; i < ingress->certificates_count; i++)
        if (is_first_use(ingress, i))
            core_each_challenge(agent->core, ingress->namespace_name, ingress->name,
                                ingress->certificates[i].secret, put_challenge,
                                &(struct challenges){ingress, i, frames});
}

void challenges_update(struct agent *agent, const char *key)
{
    struct acme_subject subject;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key ingress;
    if (model_key_kind(key) == &model_kind_acmeorder &&
        acme_order_subject(core_get(agent->core, key), &subject) &&
        model_ingress_key(subject.namespace_name, subject.ingress, text) &&
        model_key_parse(text, &ingress))
        ingress_proxy_object_changed(agent, &ingress, INGRESS_SCOPE_OBJECT);
}
