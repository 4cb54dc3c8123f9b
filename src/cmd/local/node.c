/* A node is an init process in new namespaces, which runs an agent. It sees the host's files,
 * except that it has its own /var/lib, /var/log and /etc/resolv.conf. */
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/text.h"
#include "model/object/local_ports.h"
#include "network/local_network.h"
#include "os/clock.h"
#include "os/file.h"
#include "registry/registry.h"
#include "runtime/nested.h"
#include "src/cmd/installation.h"
#include "src/cmd/local/local.h"

#define RESOLVER           "/etc/resolv.conf"
#define OWN_RESOLVER       "/var/lib/resolv.conf"
#define RESOLVER_BYTES_MAX 65536
#define KERNEL_FS_FLAGS    (MS_NOSUID | MS_NODEV | MS_NOEXEC)
#define LOG_BYTES_MAX      (16 << 20)
/* An agent that fails sooner cannot start, so its node powers off instead of retrying. */
#define AGENT_STARTUP_MS 5000

static_assert(LOCAL_NODES_MAX <= AGENT_JOIN_MAX + 1, "each node is given all others to join");

/* ---- Files */

void local_node_resolver(const char *host_text, const char *server, struct buf *text)
{
    buf_printf(text, "nameserver %s\n", server);
    for (const char *line = host_text; *line != '\0'; line += strspn(line, "\n")) {
        const int length = (int)strcspn(line, "\n");
        if (string_has_prefix(line, "search") || string_has_prefix(line, "domain") ||
            string_has_prefix(line, "options"))
            buf_printf(text, "%.*s\n", length, line);
        line += length;
    }
}

/* Covers the host's file or symbolic link. The kernel detaches the mount whenever the host replaces
 * the file, so the init process repeats this. */
static int mount_resolver(const struct local *local, struct error *error)
{
    struct stat seen, own;
    buf_auto_t host_text = BUF_INIT, text = BUF_INIT;
    if (lstat(RESOLVER, &seen) < 0 ||
        (stat(OWN_RESOLVER, &own) == 0 && own.st_dev == seen.st_dev && own.st_ino == seen.st_ino))
        return 0;
    if (file_read_optional(RESOLVER, RESOLVER_BYTES_MAX, &host_text, error) < 0)
        return -1;
    local_node_resolver(buf_text(&host_text), local_format_ip(local_node_ip(local, 0)).text, &text);
    if (installation_write(OWN_RESOLVER, text.data, text.size_bytes, 0644, error) < 0)
        return -1;
    fd_auto_t tree_fd = open_tree(AT_FDCWD, OWN_RESOLVER, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree_fd < 0 || move_mount(tree_fd, "", AT_FDCWD, RESOLVER, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return error_set_errno(error, errno, "cannot mount " RESOLVER);
    return 0;
}

/* sysfs lists the interfaces of the network namespace in which it was mounted. */
static int mount_sysfs(struct error *error)
{
    static const char cgroups[] = "/sys/fs/cgroup";
    fd_auto_t tree_fd =
        open_tree(AT_FDCWD, cgroups, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
    if (tree_fd < 0 || umount2("/sys", MNT_DETACH) < 0 ||
        mount("sysfs", "/sys", "sysfs", KERNEL_FS_FLAGS, NULL) < 0 ||
        move_mount(tree_fd, "", AT_FDCWD, cgroups, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return error_set_errno(error, errno, "cannot mount /sys");
    mount("securityfs", "/sys/kernel/security", "securityfs", KERNEL_FS_FLAGS,
          NULL); /* Optional. */
    return 0;
}

static int mount_disk(const char *name, struct error *error)
{
    static const char *const directories[] = {"log", "lib"}; /* The last one hides the sources. */
    mkdir(local_format(LOCAL_DATA_DIR "/%s", name).text, 0700);
    for (size_t i = 0; i < ARRAY_LENGTH(directories); i++) {
        const struct local_string source =
            local_format(LOCAL_DATA_DIR "/%s/%s", name, directories[i]);
        const struct local_string target = local_format("/var/%s", directories[i]);
        if ((mkdir(source.text, 0755) < 0 && errno != EEXIST) ||
            mount(source.text, target.text, NULL, MS_BIND, NULL) < 0)
            return error_set_errno(error, errno, "cannot mount %s on %s", source.text, target.text);
    }
    return 0;
}

/* ---- The init process */

static uint32_t pod_network_of(const struct local *local, int node)
{
    return local->network + ((uint32_t)node << 8);
}

/* The init process repeats this, because registries.yaml and the node's listeners change. */
static int redirect_to_host(const struct local *local, int node, struct error *error)
{
    static struct podnet_local_ports written[2] = {{.count = SIZE_MAX}};
    struct podnet_local_ports ports[2];
    local_loopback_ports(REGISTRY_CONFIG_FILE, "/etc/hosts", &ports[0]);
    podnet_local_listeners(&ports[1]);
    if (!ARRAY_EQUAL(ports, written) &&
        podnet_local_redirect(local_node_ip(local, 0), pod_network_of(local, node), &ports[0],
                              &ports[1], error) < 0)
        return -1;
    memcpy(written, ports, sizeof(ports));
    return 0;
}

[[noreturn]] static void exec_agent(const struct local *local, int node)
{
    char capacity[64];
    size_t count = 0;
    file_read_string(AT_FDCWD, LOCAL_CAPACITY, capacity, sizeof(capacity));
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "shoal agent --run-dir=" LOCAL_RUN_DIR "/%s --capacity=%s --pod-cidr=%s/24",
               local_node_name(node).text, capacity,
               local_format_ip(pod_network_of(local, node)).text);
    if (node == 1)
        buf_printf(&line, " --service-cidr=%s/17", local_format_ip(local->network + 0x8000).text);
    else
        buf_append_text(&line, " --no-devices --token-file=" LOCAL_TOKEN " --join=");
    for (int other = 1; node > 1 && other <= local->nodes_count; other++)
        if (other != node)
            buf_printf(&line, "%s,", local_format_ip(local_node_ip(local, other)).text);
    char *words[16] = {NULL}, *rest = (char *)line.data;
    while (rest != NULL && count + 1 < ARRAY_LENGTH(words))
        words[count++] = strsep(&rest, " ");
    execv(LOCAL_PROGRAM, words);
    perror("cannot run the agent");
    _exit(1);
}

/* Runs the agent once, and reaps orphans meanwhile. Returns true if it should run again. */
static bool supervise_agent(const struct local *local, int node, const sigset_t *signals)
{
    const uint64_t started_ms = monotonic_ms();
    const pid_t agent = fork();
    if (agent == 0) {
        sigprocmask(SIG_UNBLOCK, signals, NULL);
        exec_agent(local, node);
    }
    for (int request = 0, status; agent > 0;) {
        const int received = sigtimedwait(signals, NULL, &(struct timespec){.tv_sec = 1});
        if (received == SIGTERM || received == SIGHUP) {
            request = received;
            kill(agent, request == SIGTERM ? AGENT_SHUTDOWN_SIGNAL : SIGTERM);
        }
        for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;)
            if (child == agent)
                return request != 0 ? request == SIGHUP
                                    : status != 0 && monotonic_ms() - started_ms > AGENT_STARTUP_MS;
        mount_resolver(local, &ERROR_INIT);
        redirect_to_host(local, node, &ERROR_INIT);
        if (lseek(STDERR_FILENO, 0, SEEK_END) > LOG_BYTES_MAX && ftruncate(STDERR_FILENO, 0) < 0)
            perror("cannot truncate the log");
    }
    return false;
}

/* Returns in a child, because only that can be the first process of a new PID namespace. */
static int become_init(const char *name, struct error *error)
{
    const pid_t child = unshare(CLONE_NEWPID | CLONE_NEWUTS | CLONE_NEWIPC) < 0 ? -1 : fork();
    if (child > 0)
        _exit(0);
    if (child < 0 || sethostname(name, strlen(name)) < 0 ||
        mount("proc", "/proc", "proc", KERNEL_FS_FLAGS, NULL) < 0)
        return error_set_errno(error, errno, "cannot create namespaces");
    return 0;
}

static int run_node(const struct local *local, const void *context, struct error *error)
{
    const int node = *(const int *)context;
    const struct local_string name = local_node_name(node);
    sigset_t signals;
    sigfillset(&signals);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    const int host_netns_fd = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    int relay_fd = -1;
    if (runtime_nested_enter(LOCAL_CGROUP, name.text, error) < 0 ||
        podnet_local_enter(name.text, local_node_ip(local, node), error) < 0 ||
        (relay_fd = local_loopback_listen(error)) < 0 || redirect_to_host(local, node, error) < 0 ||
        mount_sysfs(error) < 0 || mount_disk(name.text, error) < 0 ||
        mount_resolver(local, error) < 0 || become_init(name.text, error) < 0 ||
        local_process_register(name.text, error) < 0)
        return error_prefix(error, "%s", name.text);
    local_process_detach(
        open("/var/log/agent.log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    local_loopback_start(relay_fd, host_netns_fd);
    close(relay_fd);
    local_publisher_start(local, node, host_netns_fd);
    close(host_netns_fd);
    while (supervise_agent(local, node, &signals))
        continue;
    _exit(0);
}

/* ---- Power */

bool local_node_is_on(int node)
{
    return local_process_runs(local_node_name(node).text);
}

int local_node_power_off(int node, struct error *error)
{
    const struct local_string name = local_node_name(node);
    /* The link goes first: after a real power failure, nothing closes the node's connections. */
    if (podnet_local_disconnect(name.text, error) < 0 || local_process_kill(name.text, error) < 0)
        return -1;
    unlink(local_format(MODEL_LOCAL_PORTS_PATH_FORMAT, name.text).text);
    return local_remove(LOCAL_RUN_DIR, name.text, error);
}

int local_node_power_on(const struct local *local, int node, struct error *error)
{
    if (local_node_is_on(node))
        return 0;
    if (local_node_power_off(node, error) < 0) /* Cleans up after a node that was killed. */
        return -1;
    return local_process_run(local, run_node, &node, error);
}
