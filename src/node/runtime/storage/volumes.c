/* Prepares a pod's volumes, writes its /etc/hostname, /etc/hosts and /etc/resolv.conf, and moves
 * the data that it no longer needs to the trash. */
#include "src/node/runtime/storage/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/common/ip.h"
#include "src/node/runtime/launch/launch_build.h"
#include "src/node/runtime/policy/resolv_conf.h"
#include "src/node/runtime/storage/host_paths.h"
#include "src/node/runtime/volumes/driver.h"

#define RESOLV_CONF_BYTES_MAX ((size_t)64 << 10)
/* Fits a hosts file with a 100,000-line ad-blocking list. */
#define HOSTS_BYTES_MAX ((size_t)8 << 20)

int volumes_create(const struct managed_pod *pod, struct error *error)
{
    for (size_t i = 0; i < pod->spec.volumes_count; i++) {
        const struct runtime_volume *volume = &pod->spec.volumes[i];
        const struct volume_driver *driver = volume_driver_of(volume);
        char text[128], path[RUNTIME_PATH_BYTES_MAX];
        TEXT_FORMAT(text, "volumes/%s", volume->name);
        managed_pod_path(pod, path, text);
        if ((driver->prepare != NULL && driver->prepare(&pod->spec, volume, path, error) < 0) ||
            (!host_path_is_foreign(pod, volume) &&
             host_path_prepare(&pod->spec, volume, error) < 0))
            return error_prefix(error, "volume %s", volume->name);
    }
    return 0;
}

static int write_etc(const struct managed_pod *pod, const char *name, const char *text,
                     struct error *error)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, path, name);
    if (fs_write_text(path, text, 0644) < 0 || chmod(path, 0644) < 0)
        return error_set_errno(error, errno, "%s", path);
    return 0;
}

/* Copies the host's /etc/hosts for a host-network pod, as Kubernetes does. Returns false for other
 * pods, or if the file is empty, missing or too large. */
static bool copy_host_names(const struct managed_pod *pod, struct buf *text)
{
    struct error ignored;
    if (!pod->spec.host_network)
        return false;
    if (file_read(AT_FDCWD, "/etc/hosts", O_NONBLOCK, HOSTS_BYTES_MAX, text, &ignored) < 0)
        buf_clear(text);
    if (text->size_bytes == 0)
        return false;
    if (text->data[text->size_bytes - 1] != '\n')
        buf_append_byte(text, '\n');
    return true;
}

static int write_hosts(const struct managed_pod *pod, const struct address *address,
                       const char *hostname, struct error *error)
{
    buf_auto_t text = BUF_INIT, copied = BUF_INIT;
    bool is_copied = copy_host_names(pod, &copied);
    /* Programs look for this line to find out whether they run in a pod. */
    buf_printf(&text, "# Kubernetes-managed hosts file%s.\n%s", is_copied ? " (host network)" : "",
               buf_text(&copied));
    if (!is_copied)
        buf_append_text(&text, "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
                               "fe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\n"
                               "fe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n");
    if (!is_copied && address_is_set(address)) {
        char ip[IP_TEXT_BYTES_MAX];
        buf_printf(&text, "%s\t", ip_format(address, ip));
        if (pod->spec.domain != NULL)
            buf_printf(&text, "%s.%s\t", hostname, pod->spec.domain);
        buf_printf(&text, "%s\n", hostname);
    }
    if (pod->spec.hosts_extra != NULL)
        buf_printf(&text, "\n# Entries added by HostAliases.\n%s", pod->spec.hosts_extra);
    return write_etc(pod, "etc/hosts", buf_text(&text), error);
}

/* Replaces `ret_text` with the part of a resolv.conf that a pod can use, and returns its number of
 * servers. */
static size_t read_filtered(const char *path, struct buf *ret_text)
{
    struct error ignored;
    buf_auto_t text = BUF_INIT;
    size_t servers_count = 0;
    buf_clear(ret_text);
    if (file_read(AT_FDCWD, path, O_NONBLOCK, RESOLV_CONF_BYTES_MAX, &text, &ignored) == 0)
        servers_count = resolver_filter(buf_text(&text), ret_text);
    return servers_count;
}

/* Reads the host's resolv.conf. If that names a loopback resolver (systemd-resolved, NetworkManager
 * with dnsmasq), reads the resolver's upstream list. If the pod can reach none of the servers, it
 * uses the node's DNS server at `dns_ip`, which forwards queries to them. */
static void read_resolver(bool host_network, uint32_t dns_ip, struct buf *ret_text)
{
    static const char *const paths[] = {
        "/etc/resolv.conf",
        "/run/systemd/resolve/resolv.conf",
        "/run/NetworkManager/no-stub-resolv.conf",
    };
    struct error ignored;
    if (host_network) {
        (void)file_read(AT_FDCWD, paths[0], O_NONBLOCK, RESOLV_CONF_BYTES_MAX, ret_text, &ignored);
        return;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        if (read_filtered(paths[i], ret_text) > 0)
            return;
    (void)read_filtered(paths[0], ret_text);
    if (dns_ip != 0)
        buf_printf(ret_text, "nameserver %u.%u.%u.%u\n", dns_ip >> 24, dns_ip >> 16 & 255,
                   dns_ip >> 8 & 255, dns_ip & 255);
}

int volumes_write_etc(const struct managed_pod *pod, const struct address *address,
                      struct error *error)
{
    struct arena arena;
    struct buf resolver;
    char line[80];
    buf_init(&resolver, 2 * RESOLV_CONF_BYTES_MAX);
    arena_init(&arena, 0);
    const char *hostname = launch_hostname(pod, &arena);
    TEXT_FORMAT(line, "%s\n", hostname);
    if (pod->spec.resolv_conf == NULL || pod->spec.extends_host_resolver)
        read_resolver(pod->spec.host_network, pod->runtime->ingress_proxy.dns_ip, &resolver);
    if (pod->spec.resolv_conf != NULL && pod->spec.extends_host_resolver)
        resolver_extend(&resolver, pod->spec.resolv_conf);
    else if (pod->spec.resolv_conf != NULL)
        buf_append_text(&resolver, pod->spec.resolv_conf);
    int result = write_etc(pod, "etc/hostname", line, error) < 0 ||
                         write_hosts(pod, address, hostname, error) < 0 ||
                         write_etc(pod, "etc/resolv.conf", buf_text(&resolver), error) < 0
                     ? -1
                     : 0;
    buf_fini(&resolver);
    arena_fini(&arena);
    return result;
}

/* Moves a directory to the trash, where another thread deletes it. `place` is relative to the pod's
 * directory, in which "c/NAME" holds the files of a container. */
static void discard(const struct managed_pod *pod, const char *place)
{
    char from[RUNTIME_PATH_BYTES_MAX];
    char to[RUNTIME_PATH_BYTES_MAX];
    const char *base = strrchr(place, '/');
    managed_pod_path(pod, from, place);
    /* Try suffixes until a name is free. The limit only guarantees that the loop ends. */
    for (unsigned i = 0; i < 100000; i++) {
        TEXT_FORMAT(to, "%s/trash/%s-%s.%u", pod->runtime->data_dir, pod->spec.id,
                    base ? base + 1 : place, i);
        if (rename(from, to) == 0 || (errno != ENOTEMPTY && errno != EEXIST))
            return;
    }
}

void volumes_discard_layer(const struct managed_pod *pod, const char *container)
{
    char place[RUNTIME_NAME_CHARS_MAX + 8];
    TEXT_FORMAT(place, "c/%s", container);
    discard(pod, place);
}

void volumes_discard_data(const struct managed_pod *pod)
{
    discard(pod, "volumes");
}

void volumes_discard_layers(const struct managed_pod *pod)
{
    discard(pod, "c");
}
