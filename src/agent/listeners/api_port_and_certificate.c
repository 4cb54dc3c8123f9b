/* Opens the API's listening sockets, and issues and renews this node's serving certificate. The API
 * proxy accepts the connections (api_child.c). */
#include "src/agent/listeners/api_port_and_certificate.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "api/api.h"
#include "api/token.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "ingress/api_proxy.h"
#include "model/decode/address_pool.h"
#include "model/kind.h"
#include "model/kube/shoal.h"
#include "network/floating_addresses.h"
#include "os/sockaddr.h"
#include "shoal/authority_keys.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/api_child.h"
#include "src/agent/listeners/listeners_internal.h"
#include "src/agent/network/node_address.h"
#include "src/agent/state/problems.h"
#include "tls/authority.h"
#include "transport/net.h"

/* Interval between checks of the listeners and the certificate. */
#define RECONCILE_MS 10000
/* Age at which the certificate is renewed. This is far below its one-year lifetime, in case the
 * clock has jumped. */
#define RENEW_S   (30 * UINT64_C(86400))
#define NAMES_MAX 16
/* Maximum number of addresses in the certificate. */
#define ADDRESSES_MAX 32
#define BACKLOG       1024

struct listener {
    struct address address;
    bool is_open;
};

struct api_port {
    struct agent *agent;
    uv_timer_t timer;
    struct api_child *proxy;
    /* One for all addresses, or else one for the local address and one for loopback. */
    struct listener listeners[API_PROXY_LISTENERS_COUNT];
    struct tls_authority *authority;
    uint64_t authority_id;  /* See `id_of_authority`. */
    struct buf trusted_pem; /* The CAs that clients should trust. */
    uint64_t trusted_ids[CORE_KEYS_MAX];
    size_t trusted_count;
    uint64_t issued_wall_s; /* 0 if there is no certificate. */
    /* The node's advertised address at the time the certificate was issued. */
    struct address issued_to;
    uint64_t floating_hash;  /* Of the floating addresses in the certificate. */
    uint64_t addresses_hash; /* Of all its addresses. */
};

/* ---- The certificate authorities */

static uint64_t begin_of_authority(const struct wire_ring_key *key)
{
    return tls_authority_begin_s(key->created_wall_ms / 1000, agent_now().wall_ms / 1000);
}

/* Identifies a CA certificate, which changes if the clock is corrected. */
static uint64_t id_of_authority(const struct wire_ring_key *key)
{
    return hash64_pair(key->fingerprint, begin_of_authority(key));
}

/* Updates the CA that issues this node's certificate. Returns false if the ring has no authority
 * key yet. */
static bool update_authority(struct api_port *api_port)
{
    struct authority_keys keys;
    core_authority_keys(api_port->agent->core, &keys);
    const struct wire_ring_key *key = &keys.keys[keys.issuer_index];
    const bool exists = keys.count > 0;
    if (exists && (api_port->authority == NULL || id_of_authority(key) != api_port->authority_id)) {
        tls_authority_free(api_port->authority);
        api_port->authority = tls_authority_new(key->secret, begin_of_authority(key));
        api_port->authority_id = id_of_authority(key);
        api_port->issued_wall_s = 0;
    }
    explicit_bzero(&keys, sizeof(keys));
    return exists;
}

/* A new CA is trusted at once. A retired one stays while a live node may still present a
 * certificate from it. */
static bool is_trust_outdated(const struct api_port *api_port, const struct authority_keys *keys)
{
    size_t known_count = 0;
    for (size_t i = 0; i < keys->count; i++)
        for (size_t j = 0; j < api_port->trusted_count; j++)
            known_count += api_port->trusted_ids[j] == id_of_authority(&keys->keys[i]);
    return known_count < keys->count || (known_count < api_port->trusted_count &&
                                         core_other_keys_are_settled(api_port->agent->core));
}

bool api_port_update_trust(struct agent *agent)
{
    struct api_port *api_port = agent->listeners->api_port;
    struct authority_keys keys;
    if (api_port == NULL)
        return false;
    core_authority_keys(agent->core, &keys);
    const bool is_outdated = is_trust_outdated(api_port, &keys);
    const bool is_change = is_outdated && api_port->trusted_count > 0;
    if (is_outdated) {
        buf_clear(&api_port->trusted_pem);
        for (size_t i = 0; i < keys.count; i++) {
            const struct wire_ring_key *key = &keys.keys[i];
            struct tls_authority *authority =
                tls_authority_new(key->secret, begin_of_authority(key));
            tls_authority_pem(authority, &api_port->trusted_pem);
            tls_authority_free(authority);
            api_port->trusted_ids[i] = id_of_authority(key);
        }
        api_port->trusted_count = keys.count;
    }
    explicit_bzero(&keys, sizeof(keys));
    if (is_change) {
        api_authority_changed(agent->api);
        agent_due(agent, WORK_API_DEADLINE);
    }
    return is_change;
}

/* ---- The certificate */

static bool is_dns_name(const char *name)
{
    return name[0] != '\0' &&
           strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.") == strlen(name);
}

/* Appends the API's floating addresses, and returns the new count. Every node lists them, so that
 * it can take over at once. Reads the pools, because the Service table may not be computed yet. */
static size_t add_floating(const struct agent *agent, struct address addresses[ADDRESSES_MAX],
                           size_t count)
{
    CORE_OBJECTS_FOREACH (pool, agent->core, MODEL_KEY_PREFIX(&model_kind_addresspool, NULL)) {
        const uint32_t ip = htonl(model_ipv4_parse(KUBE_OF(address_pool, pool)->spec->api));
        if (ip == 0 || count == ADDRESSES_MAX)
            continue;
        addresses[count] = (struct address){.ip = {[10] = 0xff, [11] = 0xff}};
        memcpy(addresses[count++].ip + 12, &ip, sizeof(ip));
    }
    return count;
}

static uint64_t hash_floating(const struct agent *agent)
{
    struct address addresses[ADDRESSES_MAX] = {{.port = 0}};
    return hash64(addresses, add_floating(agent, addresses, 0) * sizeof(addresses[0]), 0);
}

static size_t list_addresses(const struct agent *agent, struct address ret_addresses[ADDRESSES_MAX])
{
    static const struct address loopback[] = {
        {.ip = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1}}, {.ip = {[15] = 1}}};
    uv_interface_address_t *interfaces = NULL;
    int interfaces_count = 0;
    size_t count = 0;
    ret_addresses[count++] = agent->advertise;
    ret_addresses[count] = (struct address){.ip = {[10] = 0xff, [11] = 0xff}};
    store_be(ret_addresses[count++].ip + 12, model_api_service_ip(agent->service_range), 4);
    for (size_t i = 0; i < ARRAY_LENGTH(loopback); i++)
        ret_addresses[count++] = loopback[i];
    count = add_floating(agent, ret_addresses, count);
    if (uv_interface_addresses(&interfaces, &interfaces_count) != 0)
        return count;
    for (int i = 0; i < interfaces_count && count < ADDRESSES_MAX; i++) {
        struct address *address = &ret_addresses[count];
        /* A Service's floating address must not pass for the API. */
        if (interfaces[i].is_internal || podnet_is_floating_label(interfaces[i].name) ||
            (interfaces[i].address.address6.sin6_family == AF_INET6 &&
             IN6_IS_ADDR_LINKLOCAL(&interfaces[i].address.address6.sin6_addr)))
            continue;
        *address = (struct address){.port = 0};
        if (interfaces[i].address.address4.sin_family == AF_INET6) {
            memcpy(address->ip, &interfaces[i].address.address6.sin6_addr, 16);
        } else {
            memset(address->ip + 10, 0xff, 2);
            memcpy(address->ip + 12, &interfaces[i].address.address4.sin_addr, 4);
        }
        count++;
    }
    uv_free_interface_addresses(interfaces, interfaces_count);
    return count;
}

static void issue(struct api_port *api_port, uint64_t now_wall_s)
{
    const struct agent *agent = api_port->agent;
    struct address addresses[ADDRESSES_MAX];
    const char *names[NAMES_MAX] = {agent->name,
                                    API_COMMON_NAME,
                                    "localhost",
                                    "kubernetes",
                                    "kubernetes.default",
                                    "kubernetes.default.svc",
                                    "kubernetes.default.svc.cluster.local"};
    size_t skipped = is_dns_name(agent->name) ? 0 : 1;
    const struct tls_names all = {.names = names + skipped,
                                  .names_count = 7 - skipped,
                                  .addresses = addresses,
                                  .addresses_count = list_addresses(agent, addresses)};
    buf_auto_t certificate = BUF_INIT, key = BUF_INIT;
    tls_authority_issue(api_port->authority, &all, now_wall_s, &certificate, &key);
    api_child_set_certificate(api_port->proxy, buf_text(&certificate), buf_text(&key));
    explicit_bzero(key.data, key.size_bytes);
    api_port->issued_wall_s = now_wall_s;
    api_port->issued_to = agent->advertise;
    api_port->addresses_hash = hash64(addresses, all.addresses_count * sizeof(addresses[0]), 0);
    api_port->floating_hash = hash_floating(agent);
}

static bool reconcile_certificate(struct api_port *api_port)
{
    uint64_t now_wall_s = agent_now().wall_ms / 1000;
    if (!update_authority(api_port))
        return false;
    if (now_wall_s < api_port->issued_wall_s || now_wall_s > api_port->issued_wall_s + RENEW_S ||
        !address_equal(&api_port->issued_to, &api_port->agent->advertise) ||
        api_port->floating_hash != hash_floating(api_port->agent))
        issue(api_port, now_wall_s);
    return true;
}

bool api_port_authority(void *context, struct buf *text)
{
    const struct api_port *api_port = ((struct agent *)context)->listeners->api_port;
    if (api_port == NULL || api_port->trusted_count == 0)
        return false;
    base64_encode(bytes_of_buf(&api_port->trusted_pem), text);
    return true;
}

wall_ms_t api_port_authority_end(void *context)
{
    struct authority_keys keys;
    core_authority_keys(((const struct agent *)context)->core, &keys);
    const uint64_t end_wall_s =
        keys.count > 0 ? tls_authority_end_s(begin_of_authority(&keys.keys[keys.issuer_index])) : 0;
    explicit_bzero(&keys, sizeof(keys));
    return end_wall_s * 1000;
}

/* ---- The port */

/* Returns a listening socket, or a negative errno value. */
static int listen_at(const struct address *address)
{
    static const int on = 1;
    union sockaddr_any at;
    int fd = sockaddr_socket(address, SOCK_STREAM | SOCK_NONBLOCK, &at);
    if (fd < 0)
        return -errno;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (bind(fd, &at.sa, sizeof(at)) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    int errnum = errno;
    close(fd);
    return -errnum;
}

static void close_listener(struct api_port *api_port, size_t index)
{
    api_child_set_listener(api_port->proxy, index, -1);
    api_port->listeners[index].is_open = false;
}

static void open_listener(struct api_port *api_port, size_t index, const struct address *address,
                          struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    int fd = listen_at(address);
    api_port->listeners[index] = (struct listener){.address = *address, .is_open = fd >= 0};
    if (fd >= 0)
        api_child_set_listener(api_port->proxy, index, fd);
    struct address shown = index == 0 ? api_port->agent->advertise : *address;
    shown.port = address->port;
    if (fd < 0)
        error_set(error, ERROR_UNAVAILABLE,
                  "cannot listen on %s: %s; free the port, or choose another with --api-port",
                  address_format(&shown, text), strerror(-fd));
    else if (index == 0)
        agent_log("serving the Kubernetes API at https://%s (shoal kubeconfig)",
                  address_format(&shown, text));
}

static void reconcile_port(struct api_port *api_port)
{
    struct error error = ERROR_INIT;
    const struct agent *agent = api_port->agent;
    const bool is_everywhere = node_address_serves_api_everywhere(agent);
    struct address wanted[2] = {is_everywhere ? net_address(agent->net) : agent->local_address,
                                {.ip = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1}}};
    for (size_t i = 0; i < (is_everywhere ? 1 : 2); i++) {
        const struct listener *listener = &api_port->listeners[i];
        wanted[i].port = agent->options->api_port;
        if (i == 1 && address_equal(&wanted[0], &wanted[1]))
            continue;
        if (listener->is_open && !address_equal(&listener->address, &wanted[i]))
            close_listener(api_port, i);
        if (!listener->is_open)
            open_listener(api_port, i, &wanted[i], &error);
    }
    agent_failure(api_port->agent, "APIUnavailable", "Kubernetes clients cannot connect", &error);
}

/* ---- Lifecycle */

static void reconcile(uv_timer_t *timer)
{
    struct api_port *api_port = timer->data;
    (void)api_port_update_trust(api_port->agent); /* The clock may have been corrected. */
    if (api_port->agent->options->api_port != 0 && api_port->agent->serves_api &&
        reconcile_certificate(api_port))
        reconcile_port(api_port);
}

void api_port_open(struct agent *agent)
{
    struct api_port *api_port = MEM_NEW(struct api_port);
    api_port->agent = agent;
    api_port->proxy = api_child_new(agent);
    loop_timer_init(agent, &api_port->timer, api_port);
    agent->listeners->api_port = api_port;
    (void)api_port_update_trust(agent);
}

void api_port_reconcile(struct agent *agent)
{
    if (agent->listeners->api_port != NULL)
        uv_timer_start(&agent->listeners->api_port->timer, reconcile, 0, RECONCILE_MS);
}

void api_port_host_changed(struct agent *agent)
{
    struct api_port *api_port = agent->listeners->api_port;
    struct address addresses[ADDRESSES_MAX];
    if (api_port == NULL ||
        api_port->addresses_hash ==
            hash64(addresses, list_addresses(agent, addresses) * sizeof(addresses[0]), 0))
        return;
    api_port->issued_wall_s = 0;
    api_port_reconcile(agent);
}

void api_port_close(struct agent *agent)
{
    if (agent->listeners->api_port == NULL)
        return;
    api_child_close(agent->listeners->api_port->proxy);
    uv_close((uv_handle_t *)&agent->listeners->api_port->timer, NULL);
}

void api_port_free(struct agent *agent)
{
    if (agent->listeners->api_port == NULL)
        return;
    api_child_free(agent->listeners->api_port->proxy);
    tls_authority_free(agent->listeners->api_port->authority);
    buf_fini(&agent->listeners->api_port->trusted_pem);
    mem_free(agent->listeners->api_port);
}
