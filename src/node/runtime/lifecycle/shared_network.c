#include "src/node/runtime/lifecycle/shared_network.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/netns.h"

static bool provides_for(const struct managed_pod *provider, const struct managed_pod *pod)
{
    return provider->spec.offered_network != NULL && pod->spec.joined_network != NULL &&
           string_equal(provider->spec.offered_network, pod->spec.joined_network) &&
           string_equal(string_or_empty(provider->spec.namespace_name),
                        string_or_empty(pod->spec.namespace_name));
}

const struct managed_pod *shared_network_find(const struct managed_pod *pod, struct error *error)
{
    struct managed_pod *other;
    RB_FOREACH (other, pod_tree, &pod->runtime->pods)
        if (provides_for(other, pod) && other->stage == POD_UP && !other->adopting &&
            !other->record.stopping && other->record.evicted[0] == '\0')
            return other;
    error_set(error, ERROR_UNAVAILABLE,
              "the pod shares the network of %.100s, which is not running on this node",
              pod->spec.joined_network);
    return NULL;
}

static bool has_joined(const struct managed_pod *pod, const struct managed_pod *provider)
{
    return provides_for(provider, pod) && address_is_set(&pod->record.ip) &&
           memcmp(provider->record.ip.ip, pod->record.ip.ip, sizeof(pod->record.ip.ip)) == 0;
}

static bool lacks_provider(const struct managed_pod *pod)
{
    struct managed_pod *other;
    if (pod->spec.joined_network == NULL)
        return false;
    /* A provider that is not adopted yet withdraws its network if it turns out to be gone. */
    RB_FOREACH (other, pod_tree, &pod->runtime->pods)
        if (has_joined(pod, other) && (other->stage == POD_UP || other->adopting))
            return false;
    return true;
}

bool shared_network_is_lost(const struct managed_pod *pod)
{
    return pod->stage == POD_UP && lacks_provider(pod);
}

struct address shared_network_address(const struct managed_pod *pod)
{
    return lacks_provider(pod) ? (struct address){.port = 0} : pod->record.ip;
}

void shared_network_withdraw(const struct managed_pod *provider)
{
    struct managed_pod *pod;
    if (provider->spec.offered_network == NULL)
        return;
    RB_FOREACH (pod, pod_tree, &provider->runtime->pods) {
        /* A provider that finished long ago may have had the address of the current one. */
        if (!has_joined(pod, provider) || !lacks_provider(pod))
            continue;
        /* The provider's next sandbox may get the same address, in another namespace. */
        pod->record.ip = (struct address){.port = 0};
        if (pod->stage == POD_UP)
            deadline_set(&pod->runtime->deadlines, &pod->timer, 0);
    }
}

/* ---- Joining */

/* As in Docker, the pods share these files. A VPN client replaces the name servers there. */
static const char *const shared_files[] = {"hosts", "resolv.conf"};

static int identify_network(const struct network_sandbox *sandbox, ino_t *ret_inode,
                            struct error *error)
{
    struct stat status;
    fd_auto_t fd = netns_open(sandbox->pause_pid, sandbox->pod_id, error);
    if (fd < 0)
        return -1;
    if (fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot identify the network namespace");
    *ret_inode = status.st_ino;
    return 0;
}

int shared_network_prepare(const struct network_sandbox *own,
                           const struct network_sandbox *provider, struct error *error)
{
    ino_t present = 0, wanted = 0;
    if (identify_network(own, &present, error) < 0 ||
        identify_network(provider, &wanted, error) < 0)
        return -1;
    if (present != wanted)
        return error_set(error, ERROR_UNSUPPORTED,
                         "the shim did not share the other pod's network; if it is older than the "
                         "agent, drain the node to replace it");
    for (size_t i = 0; i < ARRAY_LENGTH(shared_files); i++) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s/%s", own->etc_dir, shared_files[i]);
        if (unlink(buf_text(&path)) < 0 && errno != ENOENT)
            return error_set_errno(error, errno, "%s", buf_text(&path));
    }
    return 0;
}

int shared_network_link_files(const struct network_sandbox *own,
                              const struct network_sandbox *provider, struct error *error)
{
    for (size_t i = 0; i < ARRAY_LENGTH(shared_files); i++) {
        buf_auto_t from = BUF_INIT, to = BUF_INIT;
        buf_printf(&from, "%s/%s", provider->etc_dir, shared_files[i]);
        buf_printf(&to, "%s/%s", own->etc_dir, shared_files[i]);
        if (unlink(buf_text(&to)) < 0 || link(buf_text(&from), buf_text(&to)) < 0)
            return error_set_errno(error, errno, "%s", buf_text(&to));
    }
    return 0;
}
