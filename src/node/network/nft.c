/* Builds and commits nf_tables batches of tables, chains, sets and counters. */
#include "src/node/network/nft.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include <linux/netfilter/nfnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>

#include "base/assert.h"
#include "base/text.h"
#include "src/node/network/nft_internal.h"

/* Maximum size of one message. A rule with a dozen expressions needs about half. */
#define MESSAGE_BYTES_MAX 4096
/* Maximum size of one element, including its attribute headers. */
#define ELEMENT_BYTES_MAX 96
/* Maximum batch size. Fits 20 million elements and stays below the INT_MAX limit of a socket
 * buffer. */
#define BATCH_BYTES_MAX ((size_t)1000 << 20)
/* Buffer for a batch's replies: an acknowledgment, or one error per rejected message. */
#define RESPONSE_BYTES_MAX 16384

void nft_put_u32(struct nl_msg *message, int type, uint32_t value)
{
    ASSERT(nla_put_u32(message, type, htonl(value)) == 0);
}

void nft_put_text(struct nl_msg *message, int type, const char *text)
{
    ASSERT(nla_put_string(message, type, text) == 0);
}

void *nft_nest(struct nl_msg *message, int type)
{
    struct nlattr *nest = nla_nest_start(message, type | NLA_F_NESTED);
    ASSERT(nest != NULL);
    return nest;
}

void nft_unnest(struct nl_msg *message, void *nest)
{
    ASSERT(nla_nest_end(message, nest) == 0);
}

void nft_put_verdict(struct nl_msg *message, int type, int verdict, const char *chain)
{
    void *data = nft_nest(message, type);
    void *value = nft_nest(message, NFTA_DATA_VERDICT);
    nft_put_u32(message, NFTA_VERDICT_CODE, (uint32_t)verdict);
    if (chain != NULL)
        nft_put_text(message, NFTA_VERDICT_CHAIN, chain);
    nft_unnest(message, value);
    nft_unnest(message, data);
}

void nft_put_data(struct nl_msg *message, int type, const void *value, size_t size_bytes)
{
    void *nest = nft_nest(message, type);
    ASSERT(nla_put(message, NFTA_DATA_VALUE, (int)size_bytes, value) == 0);
    nft_unnest(message, nest);
}

/* ---- Messages */

static void end(struct nft *nft);

static void close_elements(struct nft *nft)
{
    if (nft->elements == NULL)
        return;
    nft_unnest(nft->message, nft->elements);
    nft->elements = NULL;
    end(nft);
}

static void begin(struct nft *nft, int type, int flags, uint16_t resource)
{
    close_elements(nft);
    ASSERT(nft->message == NULL);
    nft->message = nlmsg_alloc_size(MESSAGE_BYTES_MAX);
    ASSERT(nft->message != NULL);
    struct nlmsghdr *header = nlmsg_put(nft->message, 0, nft->sequence_next++, type,
                                        (int)sizeof(struct nfgenmsg), NLM_F_REQUEST | flags);
    ASSERT(header != NULL);
    struct nfgenmsg *general = nlmsg_data(header);
    *general = (struct nfgenmsg){.nfgen_family = resource != 0 ? AF_UNSPEC : NFPROTO_IPV4,
                                 .version = NFNETLINK_V0,
                                 .res_id = htons(resource)};
}

static void end(struct nft *nft)
{
    const struct nlmsghdr *header = nlmsg_hdr(nft->message);
    static const uint8_t padding[NLMSG_ALIGNTO];
    nft->last_offset_bytes = nft->messages.size_bytes;
    buf_append(&nft->messages, header, header->nlmsg_len);
    buf_append(&nft->messages, padding, NLMSG_ALIGN(header->nlmsg_len) - header->nlmsg_len);
    nlmsg_free(nft->message);
    nft->message = NULL;
}

void nft_begin(struct nft *nft, int type, int flags)
{
    begin(nft, NFNL_SUBSYS_NFTABLES << 8 | type, flags, 0);
}

void nft_end(struct nft *nft)
{
    end(nft);
}

static void start_batch(struct nft *nft)
{
    buf_clear(&nft->messages);
    nft->sequence_first = nft->sequence_next;
    begin(nft, NFNL_MSG_BATCH_BEGIN, 0, NFNL_SUBSYS_NFTABLES);
    end(nft);
}

void nft_init(struct nft *nft, const char *table)
{
    *nft = (struct nft){.table = table, .sequence_next = 1};
    buf_init(&nft->messages, BATCH_BYTES_MAX);
    start_batch(nft);
}

void nft_fini(struct nft *nft)
{
    nlmsg_free(nft->message);
    buf_fini(&nft->messages);
}

/* ---- Objects */

void nft_table(struct nft *nft)
{
    nft_begin(nft, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    nft_put_text(nft->message, NFTA_TABLE_NAME, nft->table);
    nft_end(nft);
}

void nft_table_delete(struct nft *nft)
{
    nft_table(nft); /* Create the table first, so that the deletion cannot fail. */
    nft_begin(nft, NFT_MSG_DELTABLE, 0);
    nft_put_text(nft->message, NFTA_TABLE_NAME, nft->table);
    nft_end(nft);
}

void nft_chain(struct nft *nft, const struct nft_chain *chain)
{
    nft_begin(nft, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
    nft_put_text(nft->message, NFTA_CHAIN_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_CHAIN_NAME, chain->name);
    if (chain->type != NULL) {
        void *hook = nft_nest(nft->message, NFTA_CHAIN_HOOK);
        nft_put_u32(nft->message, NFTA_HOOK_HOOKNUM, chain->hook);
        nft_put_u32(nft->message, NFTA_HOOK_PRIORITY, (uint32_t)chain->priority);
        nft_unnest(nft->message, hook);
        nft_put_text(nft->message, NFTA_CHAIN_TYPE, chain->type);
    }
    nft_end(nft);
}

void nft_chain_clear(struct nft *nft, const char *chain)
{
    nft_begin(nft, NFT_MSG_DELRULE, 0);
    nft_put_text(nft->message, NFTA_RULE_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_RULE_CHAIN, chain);
    nft_end(nft);
}

void nft_chain_delete(struct nft *nft, const char *chain)
{
    nft_chain_clear(nft, chain);
    nft_begin(nft, NFT_MSG_DELCHAIN, 0);
    nft_put_text(nft->message, NFTA_CHAIN_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_CHAIN_NAME, chain);
    nft_end(nft);
}

void nft_set_delete(struct nft *nft, const char *set)
{
    nft_begin(nft, NFT_MSG_DELSET, 0);
    nft_put_text(nft->message, NFTA_SET_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_SET_NAME, set);
    nft_end(nft);
}

void nft_set(struct nft *nft, const struct nft_set *set)
{
    uint32_t flags = (set->data_type != 0 ? NFT_SET_MAP : 0) |
                     (set->ranges ? NFT_SET_INTERVAL : 0) |
                     (set->dynamic_max > 0 ? NFT_SET_EVAL | NFT_SET_TIMEOUT : 0);
    nft_begin(nft, NFT_MSG_NEWSET, NLM_F_CREATE);
    nft_put_text(nft->message, NFTA_SET_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_SET_NAME, set->name);
    nft_put_u32(nft->message, NFTA_SET_ID, ++nft->sets_count);
    nft_put_u32(nft->message, NFTA_SET_FLAGS, flags);
    nft_put_u32(nft->message, NFTA_SET_KEY_TYPE, set->key_type);
    nft_put_u32(nft->message, NFTA_SET_KEY_LEN, set->key_bytes);
    if (set->data_type != 0) {
        nft_put_u32(nft->message, NFTA_SET_DATA_TYPE, set->data_type);
        nft_put_u32(nft->message, NFTA_SET_DATA_LEN, set->data_bytes);
    }
    if (set->dynamic_max > 0) {
        void *description = nft_nest(nft->message, NFTA_SET_DESC);
        nft_put_u32(nft->message, NFTA_SET_DESC_SIZE, set->dynamic_max);
        nft_unnest(nft->message, description);
    }
    nft_end(nft);
}

/* Starts a message for set elements. Reuses the open message if possible, because a message header
 * is larger than an element. */
static void open_elements(struct nft *nft, int type, int flags, const char *set)
{
    if (nft->elements != NULL && nft->elements_type == type &&
        string_equal(nft->elements_set, set) &&
        nlmsg_hdr(nft->message)->nlmsg_len + ELEMENT_BYTES_MAX < MESSAGE_BYTES_MAX)
        return;
    nft_begin(nft, type, flags);
    nft_put_text(nft->message, NFTA_SET_ELEM_LIST_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_SET_ELEM_LIST_SET, set);
    nft->elements = nft_nest(nft->message, NFTA_SET_ELEM_LIST_ELEMENTS);
    nft->elements_type = type;
    ASSERT(strlen(set) < sizeof(nft->elements_set));
    memcpy(nft->elements_set, set, strlen(set) + 1);
}

static void put_element(struct nft *nft, int type, int flags, const char *set,
                        const struct nft_element *element)
{
    ASSERT(element->key_bytes <= NFT_KEY_BYTES_MAX && element->data_bytes <= NFT_KEY_BYTES_MAX);
    open_elements(nft, type, flags, set);
    void *item = nft_nest(nft->message, NFTA_LIST_ELEM);
    if (element->range_end)
        nft_put_u32(nft->message, NFTA_SET_ELEM_FLAGS, NFT_SET_ELEM_INTERVAL_END);
    nft_put_data(nft->message, NFTA_SET_ELEM_KEY, element->key, element->key_bytes);
    if (element->data != NULL)
        nft_put_data(nft->message, NFTA_SET_ELEM_DATA, element->data, element->data_bytes);
    if (element->jump != NULL)
        nft_put_verdict(nft->message, NFTA_SET_ELEM_DATA, NFT_JUMP, element->jump);
    nft_unnest(nft->message, item);
}

void nft_element_add(struct nft *nft, const char *set, const struct nft_element *element)
{
    put_element(nft, NFT_MSG_NEWSETELEM, NLM_F_CREATE, set, element);
}

void nft_element_delete(struct nft *nft, const char *set, const struct nft_element *element)
{
    put_element(nft, NFT_MSG_DELSETELEM, 0, set, element);
}

void nft_set_clear(struct nft *nft, const char *set)
{
    nft_begin(nft, NFT_MSG_DELSETELEM, 0);
    nft_put_text(nft->message, NFTA_SET_ELEM_LIST_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_SET_ELEM_LIST_SET, set);
    nft_end(nft);
}

static void put_counter(struct nl_msg *message, const char *table, const char *name)
{
    nft_put_text(message, NFTA_OBJ_TABLE, table);
    nft_put_text(message, NFTA_OBJ_NAME, name);
    nft_put_u32(message, NFTA_OBJ_TYPE, NFT_OBJECT_COUNTER);
}

void nft_counter(struct nft *nft, const char *name)
{
    nft_begin(nft, NFT_MSG_NEWOBJ, NLM_F_CREATE);
    put_counter(nft->message, nft->table, name);
    void *data = nft_nest(nft->message, NFTA_OBJ_DATA);
    ASSERT(nla_put_u64(nft->message, NFTA_COUNTER_BYTES, 0) == 0 &&
           nla_put_u64(nft->message, NFTA_COUNTER_PACKETS, 0) == 0);
    nft_unnest(nft->message, data);
    nft_end(nft);
}

/* ---- Committing */

static int kernel_error(int errnum, struct error *error)
{
    error_set_errno(error, errnum, "nf_tables");
    switch (errnum) {
    case EOPNOTSUPP:
    case EPROTONOSUPPORT:
    case EAFNOSUPPORT:
        error->code = ERROR_UNSUPPORTED;
        break;
    /* The kernel also returns ENOENT if the module for an expression or chain type is missing. */
    case ENOENT:
        error->code = ERROR_NOT_FOUND;
        break;
    case EEXIST:
        error->code = ERROR_EXISTS;
        break;
    }
    return -1;
}

/* Reads the replies, which the kernel queues before send() returns: one error per rejected message,
 * and an acknowledgment of the last message. */
static int read_replies(int fd, uint32_t sequence_first, struct error *error)
{
    alignas(struct nlmsghdr) uint8_t response[RESPONSE_BYTES_MAX];
    bool acknowledged = false;
    int errnum = 0;
    for (;;) {
        ssize_t size_bytes = recv(fd, response, sizeof(response), MSG_DONTWAIT);
        if (size_bytes < 0 && errno == ENOBUFS)
            /* The socket buffer overflowed, but the earliest replies can still be read. */
            continue;
        if (size_bytes <= 0)
            break;
        int rest_bytes = (int)size_bytes;
        for (struct nlmsghdr *header = (struct nlmsghdr *)(void *)response;
             nlmsg_ok(header, rest_bytes); header = nlmsg_next(header, &rest_bytes)) {
            if (header->nlmsg_type != NLMSG_ERROR || header->nlmsg_seq < sequence_first)
                continue;
            const struct nlmsgerr *report = nlmsg_data(header);
            acknowledged = true;
            if (errnum == 0)
                errnum = -report->error;
        }
    }
    if (!acknowledged)
        return error_set(error, ERROR_IO, "the kernel did not respond to an nftables request");
    return errnum == 0 ? 0 : kernel_error(errnum, error);
}

static int send_batch(struct nft *nft, int fd, struct error *error)
{
    size_t last_offset_bytes = nft->last_offset_bytes;
    begin(nft, NFNL_MSG_BATCH_END, 0, NFNL_SUBSYS_NFTABLES);
    end(nft);
    if (nft->messages.overflowed)
        return error_set(error, ERROR_LIMIT,
                         "cannot update nftables rules: too many changes for one batch");
    ((struct nlmsghdr *)(void *)(nft->messages.data + last_offset_bytes))->nlmsg_flags |= NLM_F_ACK;
    int buffer_bytes = (int)nft->messages.size_bytes + RESPONSE_BYTES_MAX;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &buffer_bytes, sizeof(buffer_bytes));
    ssize_t sent = send(fd, nft->messages.data, nft->messages.size_bytes, 0);
    return sent < 0 ? error_set_errno(error, errno, "nf_tables")
                    : read_replies(fd, nft->sequence_first, error);
}

int nft_commit(struct nft *nft, struct nl_sock *socket, struct error *error)
{
    close_elements(nft);
    if (nft->last_offset_bytes == 0) /* The batch is empty. */
        return 0;
    int result = send_batch(nft, nl_socket_get_fd(socket), error);
    start_batch(nft);
    return result;
}

/* ---- Reading */

int nft_read_counter(struct nl_sock *socket, const char *table, const char *name,
                     uint64_t *ret_packets_count, struct error *error)
{
    alignas(struct nlmsghdr) uint8_t response[RESPONSE_BYTES_MAX];
    struct nft request = {.table = table, .sequence_next = 1};
    nft_begin(&request, NFT_MSG_GETOBJ, 0);
    put_counter(request.message, table, name);
    nft_end(&request);
    int fd = nl_socket_get_fd(socket);
    ssize_t size_bytes = send(fd, request.messages.data, request.messages.size_bytes, 0);
    nft_fini(&request);
    if (size_bytes > 0)
        size_bytes = recv(fd, response, sizeof(response), MSG_DONTWAIT);
    struct nlmsghdr *header = (struct nlmsghdr *)(void *)response;
    if (size_bytes <= 0 || !nlmsg_ok(header, (int)size_bytes))
        return error_set(error, ERROR_IO, "the kernel did not respond to an nftables request");
    if (header->nlmsg_type == NLMSG_ERROR)
        return kernel_error(-((const struct nlmsgerr *)nlmsg_data(header))->error, error);
    struct nlattr *data = nlmsg_find_attr(header, sizeof(struct nfgenmsg), NFTA_OBJ_DATA);
    struct nlattr *packets =
        data != NULL ? nla_find(nla_data(data), nla_len(data), NFTA_COUNTER_PACKETS) : NULL;
    if (packets == NULL)
        return error_set(
            error, ERROR_IO,
            "cannot read an nftables counter: the kernel's response has no packet count");
    *ret_packets_count = be64toh(nla_get_u64(packets));
    return 0;
}
