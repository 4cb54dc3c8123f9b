/* The netfilter queue of held connections. The kernel interface is
 * linux/netfilter/nfnetlink_queue.h. */
#include <string.h>
#include <sys/socket.h>

#include <netinet/ip.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_queue.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/integer.h"
#include "base/memory.h"
#include "network/holding.h"
#include "src/node/network/podnet_internal.h"

/* Far from the low numbers that other programs use. Agents that share a host take one each. */
#define QUEUE_NUMBER_FIRST  21320
#define QUEUE_NUMBERS_COUNT 64
#define PORTS_BYTES         4
/* The longest IPv4 header, and the ports. */
#define COPIED_BYTES      (60 + PORTS_BYTES)
#define MESSAGE_BYTES_MAX 1024
#define SOCKET_BYTES      (4 << 20)

struct hold_queue {
    struct nl_sock *socket;
    uint16_t number;
};

static struct nl_msg *new_queue_message(uint16_t number, int type)
{
    struct nfgenmsg general = {.version = NFNETLINK_V0, .res_id = htons(number)};
    struct nl_msg *message = nlmsg_alloc_simple(NFNL_SUBSYS_QUEUE << 8 | type, NLM_F_REQUEST);
    ASSERT(message != NULL);
    ASSERT(nlmsg_append(message, &general, sizeof(general), NLMSG_ALIGNTO) == 0);
    return message;
}

/* Returns a libnl code. */
static int bind_queue(struct nl_sock *socket, uint16_t number)
{
    const struct nfqnl_msg_config_cmd command = {.command = NFQNL_CFG_CMD_BIND};
    const struct nfqnl_msg_config_params copy = {.copy_range = htonl(COPIED_BYTES),
                                                 .copy_mode = NFQNL_COPY_PACKET};
    struct nl_msg *message = new_queue_message(number, NFQNL_MSG_CONFIG);
    ASSERT(nla_put(message, NFQA_CFG_CMD, sizeof(command), &command) == 0 &&
           nla_put(message, NFQA_CFG_PARAMS, sizeof(copy), &copy) == 0 &&
           nla_put_u32(message, NFQA_CFG_QUEUE_MAXLEN, htonl(HOLD_QUEUE_PACKETS_MAX)) == 0);
    return nl_send_sync(socket, message);
}

int hold_queue_open(struct hold_queue **ret_queue, struct error *error)
{
    struct nl_sock *socket = nl_socket_alloc();
    uint16_t number = QUEUE_NUMBER_FIRST;
    ASSERT(socket != NULL);
    nl_socket_disable_seq_check(socket);
    int code = nl_connect(socket, NETLINK_NETFILTER);
    if (code == 0)
        while ((code = bind_queue(socket, number)) == -NLE_PERM &&
               number < QUEUE_NUMBER_FIRST + QUEUE_NUMBERS_COUNT)
            number++;
    if (code < 0) {
        nl_socket_free(socket);
        return error_set(error, ERROR_UNSUPPORTED,
                         "cannot open a netfilter queue (kernel module nfnetlink_queue): %s",
                         nl_geterror(code));
    }
    const int fd = nl_socket_get_fd(socket);
    nl_socket_disable_auto_ack(socket);
    (void)setsockopt(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, &(int){1}, sizeof(int));
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){SOCKET_BYTES}, sizeof(int));
    *ret_queue = MEM_NEW(struct hold_queue);
    **ret_queue = (struct hold_queue){socket, number};
    return 0;
}

void hold_queue_close(struct hold_queue *queue)
{
    if (queue != NULL)
        nl_socket_free(queue->socket);
    mem_free(queue);
}

int hold_queue_fd(const struct hold_queue *queue)
{
    return nl_socket_get_fd(queue->socket);
}

uint16_t hold_queue_number(const struct hold_queue *queue)
{
    return queue->number;
}

static void send_verdict(struct hold_queue *queue, uint32_t id, uint32_t verdict)
{
    const struct nfqnl_msg_verdict_hdr header = {.verdict = htonl(verdict), .id = htonl(id)};
    struct nl_msg *message = new_queue_message(queue->number, NFQNL_MSG_VERDICT);
    ASSERT(nla_put(message, NFQA_VERDICT_HDR, sizeof(header), &header) == 0);
    (void)nl_send_auto(queue->socket, message);
    nlmsg_free(message);
}

void hold_queue_release(struct hold_queue *queue, uint32_t id)
{
    send_verdict(queue, id, NF_REPEAT);
}

void hold_queue_drop(struct hold_queue *queue, uint32_t id)
{
    send_verdict(queue, id, NF_DROP);
}

static bool read_addresses(const struct nlattr *payload, struct held_packet *packet)
{
    if (payload == NULL || (size_t)nla_len(payload) < sizeof(struct iphdr))
        return false;
    const uint8_t *ip = nla_data(payload);
    const size_t header_bytes = (size_t)(ip[0] & 0x0f) * 4;
    if ((size_t)nla_len(payload) < header_bytes + PORTS_BYTES)
        return false;
    const uint32_t ports = load_be32(ip + header_bytes);
    packet->source_ip = load_be32(ip + offsetof(struct iphdr, saddr));
    packet->destination_ip = load_be32(ip + offsetof(struct iphdr, daddr));
    packet->source_port = (uint16_t)(ports >> 16);
    packet->destination_port = (uint16_t)ports;
    return true;
}

bool hold_queue_receive(struct hold_queue *queue, struct held_packet *ret_packet)
{
    alignas(struct nlmsghdr) uint8_t bytes[MESSAGE_BYTES_MAX];
    struct nlmsghdr *header = (struct nlmsghdr *)(void *)bytes;
    struct nfqnl_msg_packet_hdr packet;
    const ssize_t size_bytes = recv(hold_queue_fd(queue), bytes, sizeof(bytes), MSG_DONTWAIT);
    if (size_bytes <= 0 || !nlmsg_ok(header, (int)size_bytes) ||
        header->nlmsg_type != (NFNL_SUBSYS_QUEUE << 8 | NFQNL_MSG_PACKET) ||
        nla_memcpy(&packet, nlmsg_find_attr(header, sizeof(struct nfgenmsg), NFQA_PACKET_HDR),
                   sizeof(packet)) != sizeof(packet))
        return false;
    *ret_packet = (struct held_packet){.id = ntohl(packet.packet_id),
                                       .is_from_host = packet.hook == NF_INET_LOCAL_OUT};
    if (read_addresses(nlmsg_find_attr(header, sizeof(struct nfgenmsg), NFQA_PAYLOAD), ret_packet))
        return true;
    hold_queue_drop(queue, ret_packet->id);
    return false;
}
