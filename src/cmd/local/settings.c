/* The stored settings of the local cluster, and the names and addresses that follow from them. */
#include <errno.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "src/cmd/installation.h"
#include "src/cmd/local/local.h"

#define SETTINGS_FORMAT    "{s:i, s:I, s:[iii], s:I, s:I, s:s}"
#define SETTINGS_BYTES_MAX (4 * PATH_MAX)

const char *const local_port_options[LOCAL_PORTS_COUNT] = {"api-port", "http-port", "https-port"};

struct local_string local_format(const char *format, ...)
{
    struct local_string string;
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(string.text, sizeof(string.text), format, arguments);
    va_end(arguments);
    ASSERT((size_t)length < sizeof(string.text));
    return string;
}

struct local_string local_node_name(int node)
{
    return local_format("node-%d", node);
}

uint32_t local_node_ip(const struct local *local, int node)
{
    return local->network + (node == 0 ? 1 : 10 + (uint32_t)node);
}

struct address local_address(uint32_t ip, uint16_t port)
{
    return (struct address){{[10] = 0xff,
                             0xff,
                             (uint8_t)(ip >> 24),
                             (uint8_t)(ip >> 16),
                             (uint8_t)(ip >> 8),
                             (uint8_t)ip},
                            port};
}

struct local_string local_format_ip(uint32_t ip)
{
    return local_format("%u.%u.%u.%u", ip >> 24, ip >> 16 & 0xff, ip >> 8 & 0xff, ip & 0xff);
}

uint32_t local_choose_network(bool (*is_routed)(const struct address *subnet, uint8_t prefix_bits))
{
    /* A VPN may route all private ranges. The last one is reserved for benchmarks (RFC 2544). */
    static const uint32_t candidates[][2] = {{10, 213}, {10, 214}, {10, 57},
                                             {172, 29}, {172, 28}, {198, 19}};
    for (size_t i = 0; i < ARRAY_LENGTH(candidates); i++) {
        const uint32_t network = candidates[i][0] << 24 | candidates[i][1] << 16;
        const struct address subnet = local_address(network, 0);
        if (!is_routed(&subnet, 16))
            return network;
    }
    return 0;
}

int local_read(struct local *local, const char *path, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    const char *kubeconfig = "";
    int count = 0, ports[LOCAL_PORTS_COUNT] = {6443, 8080, 8443};
    json_int_t network = 0, uid = 0, gid = 0;
    if (file_read_optional(path, SETTINGS_BYTES_MAX, &text, error) < 0)
        return -1;
    json_auto_t *json = json_loads(buf_text(&text), 0, NULL);
    if ((text.size_bytes > 0 &&
         json_unpack(json, SETTINGS_FORMAT, "nodes", &count, "network", &network, "ports",
                     &ports[0], &ports[1], &ports[2], "uid", &uid, "gid", &gid, "kubeconfig",
                     &kubeconfig) < 0) ||
        count < 0 || count > LOCAL_NODES_MAX)
        return error_set(error, ERROR_CORRUPT,
                         "%s is damaged; repair it, or delete it and run `sudo shoal local down`",
                         path);
    local->nodes_count = count;
    local->network = (uint32_t)network;
    for (size_t i = 0; i < LOCAL_PORTS_COUNT; i++)
        local->ports[i] = (uint16_t)ports[i];
    local->user = (struct local_user){.uid = (uid_t)uid, .gid = (gid_t)gid};
    TEXT_COPY(local->user.kubeconfig, kubeconfig);
    return 0;
}

int local_write(const struct local *local, const char *path, struct error *error)
{
    char text[SETTINGS_BYTES_MAX];
    json_auto_t *json =
        json_pack(SETTINGS_FORMAT, "nodes", local->nodes_count, "network",
                  (json_int_t)local->network, "ports", local->ports[0], local->ports[1],
                  local->ports[2], "uid", (json_int_t)local->user.uid, "gid",
                  (json_int_t)local->user.gid, "kubeconfig", local->user.kubeconfig);
    const size_t size_bytes = json_dumpb(json, text, sizeof(text), JSON_INDENT(2));
    if (size_bytes == 0 || size_bytes > sizeof(text))
        return error_set(error, ERROR_INVALID, "the path of the kubeconfig is not valid UTF-8");
    return installation_write(path, text, size_bytes, 0644, error);
}

int local_remove(const char *directory, const char *name, struct error *error)
{
    fd_auto_t fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 ? errno != ENOENT : dirtree_remove(fd, name) < 0)
        return error_set_errno(error, errno, "cannot remove %s/%s", directory, name);
    return 0;
}
