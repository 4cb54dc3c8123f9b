/* Attaches a classic BPF filter to the sockets (socket(7), SO_ATTACH_FILTER), so that the kernel
 * drops packets from a subnet before they cost the agent any work. */
#include <errno.h>
#include <sys/socket.h>

#include <linux/filter.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/integer.h"
#include "src/node/transport/net_internal.h"

/* Offsets in the IPv4 header (RFC 791 3.1), which starts at SKF_NET_OFF. */
#define VERSION_OFFSET ((uint32_t)SKF_NET_OFF)
#define SOURCE_OFFSET  ((uint32_t)SKF_NET_OFF + 12)
#define PASS           UINT32_MAX /* Filter result that accepts the whole packet. */

int net_block_subnet(struct net *net, const struct address *subnet, uint8_t prefix_bits,
                     struct error *error)
{
    ASSERT(address_is_ipv4(subnet) && prefix_bits > 0 && prefix_bits <= 32);
    uint32_t mask = UINT32_MAX << (32 - prefix_bits);
    uint32_t network = load_be32(subnet->ip + 12);
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, VERSION_OFFSET),
        BPF_STMT(BPF_ALU | BPF_RSH | BPF_K, 4),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 4, 0, 3), /* Accept IPv6. */
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, SOURCE_OFFSET),
        BPF_STMT(BPF_ALU | BPF_AND | BPF_K, mask),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, network & mask, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, PASS),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    struct sock_fprog program = {.len = ARRAY_LENGTH(code), .filter = code};
    int fds[2] = {udp_fd(net), -1};
    (void)uv_fileno((uv_handle_t *)&net->listener, &fds[1]);
    for (size_t i = 0; i < 2; i++)
        if (setsockopt(fds[i], SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) < 0)
            return error_set_errno(error, errno,
                                   "cannot attach the socket filter that blocks packets from pods");
    return 0;
}
