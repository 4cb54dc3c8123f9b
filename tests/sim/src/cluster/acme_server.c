#include "tests/sim/src/cluster/acme_server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"

#define ORIGIN     "https://ca/"
#define THUMBPRINT "thumbprint"

/* ---- Keys and certificates */

static thread_local unsigned keys_count;

static void generate_key(struct buf *key)
{
    buf_printf(key, "key-%u.", ++keys_count);
}

static int describe_key(const char *key, struct buf *jwk, struct buf *thumbprint,
                        struct error *error)
{
    buf_printf(jwk, "{\"x\":\"%s\"}", key);
    buf_append_text(thumbprint, THUMBPRINT);
    return 0;
}

static int sign(const char *key, struct bytes data, struct buf *signature, struct error *error)
{
    buf_append_text(signature, key);
    return 0;
}

static int create_csr(const char *key, const char *const *hosts, size_t hosts_count,
                      struct buf *der, struct error *error)
{
    buf_printf(der, "%s ,", key);
    for (size_t i = 0; i < hosts_count; i++)
        buf_printf(der, "%s,", hosts[i]);
    return 0;
}

static bool read_validity(const char *chain, wall_ms_t *ret_begin_wall_ms,
                          wall_ms_t *ret_end_wall_ms)
{
    char *end = NULL;
    *ret_begin_wall_ms = strtoull(chain, &end, 10);
    *ret_end_wall_ms = strtoull(end, NULL, 10);
    return *ret_end_wall_ms != 0;
}

static bool covers(const char *chain, const char *const *hosts, size_t hosts_count)
{
    char entry[300];
    for (size_t i = 0; i < hosts_count; i++) {
        TEXT_FORMAT(entry, ",%s,", hosts[i]);
        if (strstr(chain, entry) == NULL)
            return false;
    }
    return true;
}

static int verify(const char *chain, const char *key, struct error *error)
{
    return key[0] != '\0' && strstr(chain, key) != NULL
               ? 0
               : error_set(error, ERROR_INVALID, "tls.key does not match tls.crt");
}

const struct acme_crypto acme_server_crypto = {generate_key,  describe_key, sign,  create_csr,
                                               read_validity, covers,       verify};
const struct secrets_host acme_server_host = {.read_validity = read_validity, .covers = covers};

/* ---- Resources. Their URLs are ORIGIN "KIND/ORDER/NAME", where ORDER and NAME are indexes. */

struct request {
    struct acme_server *server;
    struct acme_response *response;
    json_t *payload;
    size_t order_index, name_index;
    json_t *order; /* NULL if the URL names none. */
};

static json_t *url_of(const char *kind, size_t order_index, size_t name_index)
{
    return json_sprintf(ORIGIN "%s/%zu/%zu", kind, order_index, name_index);
}

static bool has_status(const json_t *resource, const char *status)
{
    return string_equal(field_text(resource, "status"), status);
}

static void set_status(json_t *resource, const char *status)
{
    json_object_set_new(resource, "status", json_string(status));
}

static void decode_base64url(const char *text, struct buf *data)
{
    struct buf standard = BUF_INIT;
    for (; *text != '\0'; text++)
        buf_append_byte(&standard, (uint8_t)(*text == '-' ? '+' : *text == '_' ? '/' : *text));
    base64_decode(buf_text(&standard), data);
    buf_fini(&standard);
}

static json_t *serve_directory(struct request *request)
{
    return json_pack("{s:s, s:s, s:s}", "newNonce", ORIGIN "directory", "newAccount",
                     ORIGIN "account", "newOrder", ORIGIN "new-order");
}

static json_t *serve_account(struct request *request)
{
    buf_append_text(&request->response->location, ORIGIN "account");
    return json_pack("{s:s*}", "orders", request->server->reuses_orders ? NULL : ORIGIN "list");
}

/* Each page has one order. */
static json_t *serve_list(struct request *request)
{
    if (request->order == NULL)
        return json_pack("{s:[]}", "orders");
    buf_printf(&request->response->links,
               "<" ORIGIN "directory>;rel=\"index\"<" ORIGIN "list/%zu/0>;rel=\"next\"",
               request->order_index + 1);
    return json_pack("{s:[o]}", "orders", url_of("order", request->order_index, 0));
}

static json_t *serve_new_order(struct request *request)
{
    json_t *orders = request->server->orders;
    json_t *names = json_object_get(request->payload, "identifiers");
    size_t index = json_array_size(orders);
    const json_t *last = json_array_get(orders, index - 1);
    if (request->server->reuses_orders && has_status(last, "pending") &&
        json_equal(json_object_get(last, "identifiers"), names)) {
        index--;
    } else {
        json_t *urls = json_array();
        for (size_t i = 0; i < json_array_size(names); i++)
            json_array_append_new(urls, url_of("authorization", index, i));
        json_array_append_new(orders,
                              json_pack("{s:s, s:O, s:o, s:o, s:o, s:{}}", "status", "pending",
                                        "identifiers", names, "authorizations", urls, "finalize",
                                        url_of("finalize", index, 0), "certificate",
                                        url_of("certificate", index, 0), "results"));
    }
    buf_printf(&request->response->location, ORIGIN "order/%zu/0", index);
    return json_incref(json_array_get(orders, index));
}

static json_t *serve_order(struct request *request)
{
    return json_incref(request->order);
}

static json_t *identifier_of(const struct request *request)
{
    return json_array_get(json_object_get(request->order, "identifiers"), request->name_index);
}

static const char *base_of(const char *host)
{
    return host[0] == '*' ? host + strlen("*.") : host;
}

/* A wildcard and its base have different records under one name. */
static json_t *token_of(const struct request *request)
{
    const char *host = field_text(identifier_of(request), "value");
    return json_sprintf("token-%zu%s", request->order_index, host[0] == '*' ? "-all" : "");
}

static json_t *serve_authorization(struct request *request)
{
    const char *host = field_text(identifier_of(request), "value");
    const char *result = json_text(json_object_get(field_at(request->order, "results"), host));
    const char *status = result[0] != '\0' ? result : "pending";
    static const char *const types[] = {"dns", "http"};
    json_t *challenges = json_array();
    for (size_t i = 0; i < (host[0] == '*' ? 1u : 2u); i++)
        json_array_append_new(
            challenges, json_pack("{s:o, s:s, s:o, s:o, s:{s:s}}", "type",
                                  json_sprintf("%s-01", types[i]), "status", status, "url",
                                  url_of(i == 0 ? "dns-challenge" : "challenge",
                                         request->order_index, request->name_index),
                                  "token", token_of(request), "error", "detail", "wrong response"));
    return json_pack("{s:s, s:{s:s}, s:b, s:o}", "status", status, "identifier", "value",
                     base_of(host), "wildcard", host[0] == '*', "challenges", challenges);
}

static json_t *end_validation(struct request *request, bool is_valid)
{
    json_t *results = json_object_get(request->order, "results");
    json_object_set_new(results, field_text(identifier_of(request), "value"),
                        json_string(is_valid ? "valid" : "invalid"));
    if (!is_valid)
        set_status(request->order, "invalid");
    else if (json_object_size(results) == json_array_size(field_at(request->order, "identifiers")))
        set_status(request->order, "ready");
    return json_object();
}

static json_t *serve_challenge(struct request *request)
{
    const struct acme_server *server = request->server;
    const char *host = field_text(identifier_of(request), "value");
    json_auto_t *token = token_of(request);
    json_auto_t *expected = json_sprintf("%s." THUMBPRINT, json_text(token));
    if (!has_status(request->order, "pending"))
        return NULL;
    return end_validation(
        request, server->validate(server->context, host, json_text(token), json_text(expected)));
}

static json_t *serve_dns_challenge(struct request *request)
{
    json_auto_t *token = token_of(request);
    json_auto_t *record =
        json_sprintf("_acme-challenge.%s %s." THUMBPRINT,
                     base_of(field_text(identifier_of(request), "value")), json_text(token));
    if (!has_status(request->order, "pending"))
        return NULL;
    return end_validation(request,
                          json_object_get(request->server->zone, json_text(record)) != NULL);
}

static json_t *serve_finalize(struct request *request)
{
    const struct acme_server *server = request->server;
    struct buf csr = BUF_INIT;
    if (!has_status(request->order, "ready"))
        return NULL;
    decode_base64url(field_text(request->payload, "csr"), &csr);
    json_object_set_new(request->order, "chain",
                        json_sprintf("%" PRIu64 " %" PRIu64 " %s", server->now_wall_ms,
                                     server->now_wall_ms + server->lifetime_ms, buf_text(&csr)));
    set_status(request->order, "valid");
    buf_fini(&csr);
    return json_incref(request->order);
}

static json_t *serve_certificate(struct request *request)
{
    return json_incref(json_object_get(request->order, "chain"));
}

/* Returns the response's body, or NULL to reject the request. */
static json_t *serve(struct request *request, const char *path)
{
    static const struct {
        const char *kind;
        json_t *(*serve)(struct request *request);
    } resources[] = {
        {"directory", serve_directory}, {"account", serve_account},
        {"list", serve_list},           {"new-order", serve_new_order},
        {"order", serve_order},         {"authorization", serve_authorization},
        {"challenge", serve_challenge}, {"dns-challenge", serve_dns_challenge},
        {"finalize", serve_finalize},   {"certificate", serve_certificate},
    };
    size_t kind_bytes = strcspn(path, "/");
    if (path[kind_bytes] == '/') {
        char *end = NULL;
        request->order_index = strtoul(path + kind_bytes + 1, &end, 10);
        request->name_index = strtoul(end + 1, NULL, 10);
    }
    request->order = json_array_get(request->server->orders, request->order_index);
    for (size_t i = 0; i < ARRAY_LENGTH(resources); i++)
        if (strncmp(path, resources[i].kind, kind_bytes) == 0)
            return resources[i].serve(request);
    return NULL;
}

static int send_request(void *context, const char *url, const char *body,
                        struct acme_response *response, struct error *error)
{
    struct buf payload = BUF_INIT;
    json_t *jws = json_loads(body != NULL ? body : "", 0, NULL);
    decode_base64url(field_text(jws, "payload"), &payload);
    struct request request = {.server = context,
                              .response = response,
                              .payload = json_loads(buf_text(&payload), 0, NULL)};
    json_t *content = serve(&request, url + strlen(ORIGIN));
    response->status = content != NULL ? 200 : 400;
    buf_append_text(&response->replay_nonce, "nonce");
    if (json_is_string(content))
        buf_append_text(&response->body, json_text(content));
    else
        model_json_write(content, &response->body);
    json_decref(content);
    json_decref(request.payload);
    json_decref(jws);
    buf_fini(&payload);
    return 0;
}

static wall_ms_t read_clock(void *context)
{
    return ((const struct acme_server *)context)->now_wall_ms;
}

static int change_zone(void *context, const json_t *provider, const struct acme_record *record,
                       struct error *error)
{
    json_t *zone = ((struct acme_server *)context)->zone;
    json_auto_t *key = json_sprintf("%s %s", record->name, record->key_authorization);
    if (record->adds)
        json_object_set_new(zone, json_text(key), json_true());
    else
        json_object_del(zone, json_text(key));
    return 0;
}

void acme_server_init(struct acme_server *server)
{
    *server = (struct acme_server){.zone = json_object(), .orders = json_array()};
    keys_count = 0;
}

void acme_server_fini(struct acme_server *server)
{
    json_decref(server->zone);
    json_decref(server->orders);
}

struct acme_transport acme_server_transport(struct acme_server *server)
{
    return (struct acme_transport){server, send_request, read_clock, change_zone};
}
