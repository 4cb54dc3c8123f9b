/* Sends and receives ARP packets for Ethernet and IPv4 (RFC 826), through a packet(7) socket. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <linux/filter.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>

#include "base/assert.h"
#include "base/integer.h"
#include "network/floating_addresses.h"

static struct arphdr header_of(uint16_t operation)
{
    return (struct arphdr){.ar_hrd = htons(ARPHRD_ETHER),
                           .ar_pro = htons(ETH_P_IP),
                           .ar_hln = PODNET_MAC_BYTES,
                           .ar_pln = sizeof(uint32_t),
                           .ar_op = htons(operation)};
}

int arp_listen(int fd, const int *indexes, size_t indexes_count, struct error *error)
{
    struct sock_filter code[ARP_LINKS_MAX + 3] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_IFINDEX))};
    unsigned short count = 1;
    ASSERT(indexes_count <= ARP_LINKS_MAX);
    for (size_t i = 0; i < indexes_count; i++)
        code[count++] = (struct sock_filter)BPF_JUMP(
            BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)indexes[i], (uint8_t)(indexes_count - i), 0);
    code[count++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
    code[count++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, sizeof(struct ether_arp));
    const struct sock_fprog filter = {.len = count, .filter = code};
    if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) < 0)
        return error_set_errno(error, errno, "cannot filter ARP packets");
    return 0;
}

int arp_open(struct error *error)
{
    /* Room for a response to a probe for every address, at about 1 KiB of kernel memory each. */
    const int buffer_bytes = 1 << 20;
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, htons(ETH_P_ARP));
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open a socket for ARP");
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_bytes, sizeof(buffer_bytes));
    if (arp_listen(fd, NULL, 0, error) == 0)
        return fd;
    close(fd);
    return -1;
}

static int request(int fd, const struct podnet_address *link, uint32_t sender_ip,
                   uint32_t target_ip, struct error *error)
{
    const uint32_t sender = htonl(sender_ip), target = htonl(target_ip);
    struct ether_arp packet = {.ea_hdr = header_of(ARPOP_REQUEST)};
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(ETH_P_ARP),
                             .sll_ifindex = link->index,
                             .sll_halen = PODNET_MAC_BYTES};
    memset(to.sll_addr, 0xff, PODNET_MAC_BYTES);
    memcpy(packet.arp_sha, link->mac, sizeof(packet.arp_sha));
    memcpy(packet.arp_spa, &sender, sizeof(packet.arp_spa));
    memcpy(packet.arp_tpa, &target, sizeof(packet.arp_tpa));
    if (sendto(fd, &packet, sizeof(packet), 0, (const struct sockaddr *)&to, sizeof(to)) < 0)
        return error_set_errno(error, errno, "cannot send an ARP packet");
    return 0;
}

int arp_probe(int fd, const struct podnet_address *link, uint32_t ip, struct error *error)
{
    return request(fd, link, 0, ip, error);
}

int arp_announce(int fd, const struct podnet_address *link, uint32_t ip, struct error *error)
{
    return request(fd, link, ip, ip, error);
}

bool arp_receive(int fd, struct arp_sighting *ret_sighting)
{
    struct ether_arp packet;
    struct sockaddr_ll from = {.sll_ifindex = 0};
    socklen_t from_bytes = sizeof(from);
    ssize_t size_bytes =
        recvfrom(fd, &packet, sizeof(packet), 0, (struct sockaddr *)&from, &from_bytes);
    *ret_sighting = (struct arp_sighting){.index = from.sll_ifindex};
    /* Packets for other hosts include those of VLANs that this host is not in. */
    if (size_bytes != (ssize_t)sizeof(packet) || from.sll_pkttype == PACKET_OTHERHOST)
        return size_bytes >= 0;
    const uint16_t operation = ntohs(packet.ea_hdr.ar_op);
    const struct arphdr expected = header_of(operation);
    if (memcmp(&packet.ea_hdr, &expected, sizeof(expected)) != 0)
        return true;
    ret_sighting->ip = load_be32(packet.arp_spa);
    ret_sighting->is_announcement =
        operation == ARPOP_REQUEST && ret_sighting->ip == load_be32(packet.arp_tpa);
    memcpy(ret_sighting->mac, packet.arp_sha, sizeof(ret_sighting->mac));
    return true;
}
