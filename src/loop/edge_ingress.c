#include "edge_ingress.h"

#include <stdio.h>
#include <string.h>

#include "api/ingress.h"
#include "api/vault.h"
#include "base/base64.h"
#include "edge/feed.h"
#include "edge_entries.h"
#include "proxy/routes.h"
#include "spec/field.h"
#include "spec/ingress.h"
#include "tls/certificate.h"

/* In the one spelling in which the paths of requests are compared. */
static void put_path(const char *path, struct buf *value)
{
    struct buf space = BUF_INIT;
    struct bytes normal =
        routes_normalize((struct bytes){(const uint8_t *)path, strlen(path)}, &space);
    buf_append(value, normal.data, normal.size_bytes);
    buf_append_byte(value, 0);
    buf_fini(&space);
}

static void put_routes(const struct spec_ingress *ingress, wall_ms_t created_wall_ms,
                       struct buf *frames)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX], backend[EDGE_BACKEND_BYTES_MAX];
    struct buf value = BUF_INIT;
    edge_put_u64(&value, created_wall_ms);
    edge_put_u8(&value, ingress->pods_speak_h2);
    edge_put_u64(&value, ingress->body_bytes_max);
    edge_put_u64(&value, ingress->silence_ms_max);
    edge_put_text(&value, ingress->namespace_name);
    edge_put_u32(&value, ingress->canary.weight_total);
    edge_put_u32(&value, ingress->canary.weight);
    edge_put_u8(&value, ingress->canary.mirrors);
    edge_put_text(&value, ingress->canary.header);
    edge_put_text(&value, ingress->canary.header_value);
    edge_put_text(&value, ingress->canary.cookie);
    for (size_t i = 0; i < ingress->routes_count; i++) {
        const struct spec_ingress_route *route = &ingress->routes[i];
        edge_put_text(&value, route->host);
        put_path(route->path, &value);
        edge_put_u8(&value, route->exact);
        edge_put_u8(&value, route->redirects);
        edge_put_text(&value, edge_backend_key(ingress->namespace_name, route->service, route->port,
                                               backend));
        edge_put_text(&value, route->replacement);
        edge_put_u8(&value, route->replaces_all);
    }
    int key_bytes = snprintf(key, sizeof(key), "%s/%s", ingress->namespace_name, ingress->name);
    edge_put(frames, EDGE_ROUTES, (struct bytes){(const uint8_t *)key, (size_t)key_bytes},
             (struct bytes){value.data, value.size_bytes});
    buf_fini(&value);
}

/* Appends a value of a Secret as text. Returns false if it has none. */
static bool put_secret_text(const json_t *secret, const char *name, struct buf *value)
{
    const char *encoded = json_string_value(json_object_get(json_object_get(secret, "data"), name));
    struct buf text = BUF_INIT;
    if (encoded != NULL)
        base64_decode(encoded, &text);
    bool good = text.size_bytes > 0 && strlen(buf_text(&text)) == text.size_bytes;
    if (good)
        edge_put_text(value, buf_text(&text));
    buf_fini(&text);
    return good;
}

static json_t *open_secret(struct agent *agent, const char *namespace_name, const char *name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct brain_object object;
    struct api_host host;
    struct error error = ERROR_INIT;
    if (!spec_key_set(&key, SPEC_KIND_SECRET, namespace_name, name) ||
        !brain_object(agent->brain, spec_key_format(&key, text), &object))
        return NULL;
    json_t *secret = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    host_init(agent, &host);
    if (vault_open(&host, text, secret, &error) == 0)
        return secret;
    agent_log(agent, "the certificate of %s is not served: %s", text, error.message);
    json_decref(secret);
    return NULL;
}

/* For the hosts that it names, or else for those of the rules. */
static void put_certificate(struct agent *agent, const struct spec_ingress *ingress, size_t index,
                            wall_ms_t created_wall_ms, struct buf *frames)
{
    const struct spec_ingress_certificate *certificate = &ingress->certificates[index];
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct buf value = BUF_INIT;
    json_t *secret = open_secret(agent, ingress->namespace_name, certificate->secret);
    edge_put_u64(&value, created_wall_ms);
    bool good =
        put_secret_text(secret, "tls.crt", &value) && put_secret_text(secret, "tls.key", &value);
    for (size_t i = 0; i < certificate->hosts_count; i++)
        edge_put_text(&value, certificate->hosts[i]);
    for (size_t i = 0; i < ingress->routes_count && certificate->hosts_count == 0; i++)
        edge_put_text(&value, ingress->routes[i].host);
    int key_bytes =
        snprintf(key, sizeof(key), "%s/%s %zu", ingress->namespace_name, ingress->name, index);
    if (good)
        edge_put(frames, EDGE_CERTIFICATE, (struct bytes){(const uint8_t *)key, (size_t)key_bytes},
                 (struct bytes){value.data, value.size_bytes});
    buf_fini(&value);
    json_decref(secret);
}

void edge_entries_of_ingress(struct agent *agent, const char *namespace_name, const char *name,
                             struct buf *frames)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct brain_object object;
    struct spec_ingress ingress;
    struct error error = ERROR_INIT;
    if (!spec_key_set(&key, SPEC_KIND_INGRESS, namespace_name, name) ||
        !brain_object(agent->brain, spec_key_format(&key, text), &object) ||
        spec_ingress_decode(object.body, &ingress, &error) < 0)
        return;
    if (ingress_is_served(agent->brain, ingress.class_name)) {
        (void)ingress_join_progress(agent->brain, object.uid, &ingress);
        put_routes(&ingress, object.created_wall_ms, frames);
        for (size_t i = 0; i < ingress.certificates_count; i++)
            if (ingress.certificates[i].secret[0] != '\0')
                put_certificate(agent, &ingress, i, object.created_wall_ms, frames);
    }
    spec_ingress_fini(&ingress);
}

int edge_check_certificate(void *context, const char *chain, const char *key, struct error *error)
{
    (void)context;
    return tls_certificate_check(chain, key, agent_now().wall_ms / 1000, error);
}
