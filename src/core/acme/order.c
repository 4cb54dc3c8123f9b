#include "order.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/memory_auto.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/units/timestamp.h"
#include "model/validation/canonical.h"
#include "model/validation/name.h"
#include "schedule.h"
#include "service/ingress.h"

/* ---- Values */

const char *acme_hex(uint64_t hash, char text[static FINGERPRINT_BYTES])
{
    (void)snprintf(text, FINGERPRINT_BYTES, "%016" PRIx64, hash);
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

size_t acme_list_hosts(const json_t *hosts, const char *ret_names[static ACME_HOSTS_MAX])
{
    size_t count = 0;
    for (; count < json_array_size(hosts) && count < ACME_HOSTS_MAX; count++)
        ret_names[count] = json_text(json_array_get(hosts, count));
    return count;
}

void acme_get_data(const json_t *object, const char *name, struct buf *value)
{
    base64_decode(json_text(json_object_get(json_object_get(object, "data"), name)), value);
}

void acme_set_data(json_t *object, const char *name, const char *value)
{
    struct buf encoded = BUF_INIT;
    base64_encode(bytes_of_string(value), &encoded);
    if (json_object_get(object, "data") == NULL)
        (void)json_object_set_new(object, "data", json_object());
    (void)json_object_set_new(json_object_get(object, "data"), name,
                              json_string(buf_text(&encoded)));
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
    (void)snprintf(key.name, sizeof(key.name), "%s.%s", namespace_name,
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

bool acme_order_subject(struct bytes body, struct acme_subject *ret_subject)
{
    char secret[MODEL_KEY_TEXT_BYTES_MAX];
    const struct bytes spec = slice_member(body, "spec");
    (void)slice_text(slice_member(spec, "secret"), secret, sizeof(secret));
    const char *slash = strchr(secret, '/');
    if (slash == NULL)
        return false;
    (void)snprintf(ret_subject->namespace_name, sizeof(ret_subject->namespace_name), "%.*s",
                   (int)(slash - secret), secret);
    (void)snprintf(ret_subject->secret, sizeof(ret_subject->secret), "%s", slash + 1);
    return slice_text(slice_member(spec, "ingress"), ret_subject->ingress,
                      sizeof(ret_subject->ingress)) &&
           model_is_namespace_name(ret_subject->namespace_name) &&
           model_may_be_name(&model_kind_secret, ret_subject->secret) &&
           model_ingress_key(ret_subject->namespace_name, ret_subject->ingress, secret);
}

bool order_is(const json_t *order, const char *state)
{
    return strcmp(field_text(order, "status.state"), state) == 0;
}

wall_ms_t order_time(const json_t *order, const char *field, wall_ms_t now_wall_ms)
{
    wall_ms_t wall_ms = 0;
    bool is_set = timestamp_parse(field_text(json_object_get(order, "status"), field), &wall_ms);
    return is_set && wall_ms <= now_wall_ms + WEEK_MS + DAY_MS ? wall_ms : 0;
}

void order_set_time(json_t *order, const char *field, wall_ms_t wall_ms)
{
    field_set_time(json_object_get(order, "status"), field,
                   (wall_ms + SECOND_MS - 1) / SECOND_MS * SECOND_MS);
}

wall_ms_t order_next_attempt(const json_t *order, uint64_t revision, wall_ms_t now_wall_ms)
{
    char current[FINGERPRINT_BYTES];
    const char *failed = field_text(order, "status.revision");
    bool was_edited = failed[0] != '\0' && strcmp(failed, acme_hex(revision, current)) != 0;
    return order_time(order, was_edited ? "earliestAttempt" : "nextAttempt", now_wall_ms);
}

void acme_each_challenge(const struct store *store, const struct services *services,
                         const char *namespace_name, const char *ingress, const char *secret,
                         acme_challenge_visit *visit, void *context)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        store_object(store, acme_order_key(namespace_name, secret, key));
    if (object == NULL)
        return;
    json_auto_t *order = model_body_parse(object->body);
    const json_t *challenges = strcmp(field_text(order, "spec.ingress"), ingress) == 0
                                   ? field_at(order, "status.challenges")
                                   : NULL;
    for (size_t i = 0; i < json_array_size(challenges) && i < ACME_HOSTS_MAX; i++) {
        const json_t *challenge = json_array_get(challenges, i);
        const char *host = field_text(challenge, "host"), *token = field_text(challenge, "token");
        const char *response = field_text(challenge, "keyAuthorization");
        const char *owner = services_host_owner(services, host);
        if (owner != NULL && strcmp(owner, namespace_name) == 0 &&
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
