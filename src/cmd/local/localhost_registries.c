/* Lets a node use the registries and proxies that are configured on the host's localhost. A node
 * has its own loopback interface, so its connections to those ports are redirected to a relay,
 * which connects to the same address in the host's network namespace. Other ports of the host stay
 * private, and pods have their own loopback interfaces. */
#include <netinet/in.h> /* It must precede the headers of the kernel. */

#include <errno.h>
#include <linux/netfilter_ipv4.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/text.h"
#include "http1/url.h"
#include "network/local_network.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "registry/registry.h"
#include "src/cmd/local/local.h"

#define HOSTS_BYTES_MAX (1 << 20)

/* ---- The ports */

static bool line_has_name(const char *line, const char *name)
{
    for (size_t length; (length = strcspn(line += strspn(line, " \t"), " \t\r\n#")) > 0;
         line += length)
        if (length == strlen(name) && strncasecmp(line, name, length) == 0)
            return true;
    return false;
}

/* Sends no DNS query, because the init process must not block. */
static bool is_loopback(const char *host, const char *hosts_text)
{
    const char *dot = strrchr(host, '.');
    if (string_equal(dot != NULL ? dot + 1 : host, "localhost") || string_has_prefix(host, "127."))
        return true;
    for (const char *line = hosts_text; *line != '\0'; line += strcspn(line, "\n")) {
        line += strspn(line, " \t\n");
        if (string_has_prefix(line, "127.") && line_has_name(line, host))
            return true;
    }
    return false;
}

static void add_port(const char *address, const char *default_scheme, const char *hosts_text,
                     struct podnet_local_ports *ports)
{
    struct http_url url;
    buf_auto_t text = BUF_INIT;
    const char *at = strrchr(address, '@');
    buf_printf(&text, "%s%s", at != NULL || strstr(address, "://") == NULL ? default_scheme : "",
               at != NULL ? at + 1 : address);
    if (http_url_parse(buf_text(&text), &url, &ERROR_INIT) == 0 &&
        is_loopback(url.host, hosts_text) && url.port != PODNET_LOCAL_RELAY_PORT)
        podnet_local_ports_add(ports, url.port);
}

void local_loopback_ports(const char *registries_path, const char *hosts_path,
                          struct podnet_local_ports *ret_ports)
{
    static const char *const proxies[] = {"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"};
    buf_auto_t hosts = BUF_INIT;
    json_auto_t *registries = registry_list_addresses(registries_path);
    *ret_ports = (struct podnet_local_ports){.count = 0};
    if (file_read_optional(hosts_path, HOSTS_BYTES_MAX, &hosts, &ERROR_INIT) < 0)
        buf_clear(&hosts);
    for (size_t i = 0; i < ARRAY_LENGTH(proxies); i++)
        if (getenv(proxies[i]) != NULL)
            add_port(getenv(proxies[i]), "http://", buf_text(&hosts), ret_ports);
    for (size_t i = 0; i < json_array_size(registries); i++)
        add_port(json_text(json_array_get(registries, i)), "https://", buf_text(&hosts), ret_ports);
}

/* ---- The relay */

static void forward_to_host(int client_fd)
{
    struct sockaddr_in wanted;
    if (getsockopt(client_fd, SOL_IP, SO_ORIGINAL_DST, &wanted, &(socklen_t){sizeof(wanted)}) < 0 ||
        ntohs(wanted.sin_port) == PODNET_LOCAL_RELAY_PORT)
        return; /* The connection was not redirected. */
    const uint16_t port = ntohs(wanted.sin_port);
    fd_auto_t server_fd =
        local_connect(local_address(ntohl(wanted.sin_addr.s_addr), port), "", SOCK_STREAM);
    if (server_fd < 0) /* A server on "localhost" may listen only on ::1. */
        server_fd = local_connect((struct address){.ip[15] = 1, .port = port}, "", SOCK_STREAM);
    if (server_fd >= 0)
        local_relay(client_fd, server_fd, -1);
    else
        fprintf(stderr, "nothing listens on port %u of the host's localhost\n", port);
}

[[noreturn]] static void serve(int listener_fd)
{
    for (int children_count = 0;;) {
        fd_auto_t client_fd = accept(listener_fd, NULL, NULL);
        const pid_t child = client_fd < 0 ? -1 : fork();
        if (child == 0) {
            forward_to_host(client_fd);
            _exit(0);
        }
        children_count += child > 0;
        while (waitpid(-1, NULL, children_count < LOCAL_CHILDREN_MAX ? WNOHANG : 0) > 0)
            children_count--;
    }
}

int local_loopback_listen(struct error *error)
{
    union sockaddr_any own;
    const struct address address = local_address(INADDR_LOOPBACK, PODNET_LOCAL_RELAY_PORT);
    const int fd = sockaddr_socket(&address, SOCK_STREAM, &own);
    if (fd >= 0 && bind(fd, &own.sa, sizeof(own)) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    error_set_errno(error, errno, "cannot listen on 127.0.0.1:%u", address.port);
    fd_close(fd);
    return -1;
}

void local_loopback_start(int listener_fd, int host_netns_fd)
{
    struct error error = ERROR_INIT;
    if (fork() != 0)
        return;
    prctl(PR_SET_NAME, "shoal-loopback");
    if (setns(host_netns_fd, CLONE_NEWNET) < 0)
        error_set_errno(&error, errno, "cannot enter the host's network namespace");
    else if (local_process_become(LOCAL_FORWARDER_ID, LOCAL_FORWARDER_ID, &error) == 0)
        serve(listener_fd);
    fprintf(stderr, "%s\n", error.message);
    _exit(1);
}
