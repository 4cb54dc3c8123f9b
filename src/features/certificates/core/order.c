/* Builds and reads ACMEOrders. An order records the progress of one certificate in a replicated
 * object, so that another node can continue it. */
#include "src/features/certificates/core/order.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/patch/patch.h"
#include "model/validation/canonical.h"
#include "model/validation/name.h"
#include "service/ingress.h"
#include "src/core/step/core_internal.h"
#include "src/features/certificates/core/acme_renewal_times.h"

/* ---- Values */

const char *acme_hex(uint64_t hash, char text[static FINGERPRINT_BYTES])
{
    snprintf(text, FINGERPRINT_BYTES, "%016" PRIx64, hash);
    return text;
}

const char *acme_fingerprint(const char *chain, char text[static FINGERPRINT_BYTES])
{
    return acme_hex(hash64(chain, strlen(chain), 0), text);
}

json_t *acme_message(struct error *error)
{
    for (char *at = error->message; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return json_string(error->message);
}

void acme_patch(json_t *object, json_t *patch)
{
    (void)model_patch_merge(object, patch, &ERROR_INIT);
    json_decref(patch);
}

void acme_get_data(const json_t *object, const char *name, struct buf *value)
{
    KUBE_LOCAL_TREE(secret, secret, object);
    base64_decode(model_pairs_text(&secret->data, name), value);
}

void acme_set_data(json_t *object, const char *name, const char *value)
{
    struct buf encoded = BUF_INIT;
    base64_encode(bytes_of_string(value), &encoded);
    acme_patch(object, json_pack("{s:{s:s}}", "data", name, buf_text(&encoded)));
    acme_wipe(&encoded);
}

void acme_wipe(struct buf *buf)
{
    if (buf->data != NULL)
        memset(buf->data, 0, buf->size_bytes);
    buf_fini(buf);
}

/* ---- Orders */

/* A name can be as long as the Secret's own, so it holds only a hash of that. */
static struct model_key key_of(const char *namespace_name, const char *secret)
{
    struct model_key key = {.kind = MODEL_KIND_ACMEORDER};
    char hash[FINGERPRINT_BYTES];
    TEXT_FORMAT(key.name, "%s.%s", namespace_name,
                acme_hex(hash64(secret, strlen(secret), 0), hash));
    return key;
}

const char *acme_order_key(const char *namespace_name, const char *secret,
                           char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct model_key key = key_of(namespace_name, secret);
    return model_key_format(&key, text);
}

json_t *order_new(const struct acme_subject *subject, const char *account, json_t *hosts,
                  json_t *dns01)
{
    const struct model_key key = key_of(subject->namespace_name, subject->secret);
    return json_pack("{s:s, s:s, s:{s:s}, s:{s:o, s:s, s:s, s:O, s:O*}}", "apiVersion",
                     model_kind_acmeorder.api_version, "kind", model_kind_acmeorder.name,
                     "metadata", "name", key.name, "spec", "secret",
                     json_sprintf("%s/%s", subject->namespace_name, subject->secret), "ingress",
                     subject->ingress, "account", account, "hosts", hosts, "dns01", dns01);
}

bool acme_order_subject(const struct store_object *order, struct acme_subject *ret_subject)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct kube_acme_order_spec *spec = KUBE_OF(acme_order, order)->spec;
    const char *secret = spec->secret, *slash = strchr(secret, '/');
    if (slash == NULL || strlen(secret) >= sizeof(key) ||
        strlen(spec->ingress) >= sizeof(ret_subject->ingress))
        return false;
    TEXT_FORMAT(ret_subject->namespace_name, "%.*s", (int)(slash - secret), secret);
    TEXT_COPY(ret_subject->secret, slash + 1);
    TEXT_COPY(ret_subject->ingress, spec->ingress);
    return model_is_namespace_name(ret_subject->namespace_name) &&
           model_may_be_name(&model_kind_secret, ret_subject->secret) &&
           model_ingress_key(ret_subject->namespace_name, ret_subject->ingress, key);
}

bool order_is(const struct kube_acme_order *order, const char *state)
{
    return string_equal(order->status->state, state);
}

wall_ms_t order_time(wall_ms_t wall_ms, wall_ms_t now_wall_ms)
{
    return wall_ms <= now_wall_ms + WEEK_MS + DAY_MS ? wall_ms : 0;
}

void order_set_time(json_t *status, const char *field, wall_ms_t wall_ms)
{
    field_set_time(status, field, (wall_ms + SECOND_MS - 1) / SECOND_MS * SECOND_MS);
}

wall_ms_t order_next_attempt(const struct kube_acme_order_status *status, uint64_t revision,
                             wall_ms_t now_wall_ms)
{
    char current[FINGERPRINT_BYTES];
    const char *failed = status->revision;
    bool was_edited = failed[0] != '\0' && !string_equal(failed, acme_hex(revision, current));
    return order_time(was_edited ? status->earliest_attempt_wall_ms : status->next_attempt_wall_ms,
                      now_wall_ms);
}

void core_each_challenge(const struct core *core, const char *namespace_name, const char *ingress,
                         const char *secret, acme_challenge_visit *visit, void *context)
{
    const struct store *store = core->store;
    const struct services *services = core->services;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct kube_acme_order *order =
        KUBE_OF(acme_order, store_object(store, acme_order_key(namespace_name, secret, key)));
    if (!string_equal(order->spec->ingress, ingress))
        return;
    for (size_t i = 0; i < order->status->challenges.count && i < ACME_HOSTS_MAX; i++) {
        const struct kube_acme_challenge *challenge = order->status->challenges.items[i];
        const char *host = challenge->host, *token = challenge->token;
        const char *response = challenge->key_authorization;
        const char *owner = services_host_owner(services, host);
        if (owner != NULL && string_equal(owner, namespace_name) &&
            strlen(token) <= ACME_TOKEN_BYTES_MAX && strlen(response) <= 2 * ACME_TOKEN_BYTES_MAX)
            visit(context, host, token, response);
    }
}

/* ---- Plans and steps */

void plan_write(struct acme_plan *plan, const json_t *document)
{
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(document, &size_bytes);
    plan->action = ACME_SUBMIT;
    plan->verb = CONTROL_APPLY;
    buf_append(&plan->body, text, size_bytes);
}

void acme_plan_fini(struct acme_plan *plan)
{
    buf_fini(&plan->problem);
    buf_fini(&plan->expiry_warning);
    acme_wipe(&plan->body);
    buf_fini(&plan->notice);
    acme_step_fini(&plan->step);
}

struct acme_step acme_step_copy(const struct acme_step *step)
{
    struct acme_step copy = {.kind = step->kind,
                             .object = json_deep_copy(step->object),
                             .provider = json_deep_copy(step->provider),
                             .revision = step->revision,
                             .may_be_placed = step->may_be_placed};
    buf_append_bytes(&copy.server, bytes_of_buf(&step->server));
    buf_append_bytes(&copy.ca_bundle, bytes_of_buf(&step->ca_bundle));
    buf_append_bytes(&copy.email, bytes_of_buf(&step->email));
    buf_append_bytes(&copy.account_key, bytes_of_buf(&step->account_key));
    return copy;
}

void acme_step_fini(struct acme_step *step)
{
    buf_fini(&step->server);
    buf_fini(&step->ca_bundle);
    buf_fini(&step->email);
    acme_wipe(&step->account_key);
    json_decref(step->object);
    json_decref(step->provider);
    step->object = step->provider = NULL;
}
