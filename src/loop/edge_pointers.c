#include "edge_pointers.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/tree.h"
#include "dns/zone.h"

struct offer {
    RB_ENTRY(offer) node;
    struct bytes key, value;
    bool dashed; /* The name is derived from the address. */
};

static int compare_bytes(struct bytes a, struct bytes b)
{
    if (a.size_bytes != b.size_bytes)
        return a.size_bytes < b.size_bytes ? -1 : 1;
    return a.size_bytes > 0 ? memcmp(a.data, b.data, a.size_bytes) : 0;
}

/* Orders by address, with the best candidate first. */
static int compare(const struct offer *a, const struct offer *b)
{
    int order = compare_bytes(a->key, b->key);
    if (order == 0)
        order = a->dashed - b->dashed;
    return order != 0 ? order : compare_bytes(a->value, b->value);
}

RB_HEAD(offers, offer);
TREE_GENERATE(offers, offer, node, compare)

struct edge_pointers {
    struct offers offers;
};

struct edge_pointers *edge_pointers_new(void)
{
    struct edge_pointers *pointers = MEM_NEW(struct edge_pointers);
    RB_INIT(&pointers->offers);
    return pointers;
}

static void drop(struct edge_pointers *pointers, struct offer *offer)
{
    RB_REMOVE(offers, &pointers->offers, offer);
    mem_free(offer);
}

void edge_pointers_free(struct edge_pointers *pointers)
{
    if (pointers == NULL)
        return;
    while (!RB_EMPTY(&pointers->offers))
        drop(pointers, RB_ROOT(&pointers->offers));
    mem_free(pointers);
}

/* Returns false if the frame is not a PTR entry. */
static bool offer_of(const struct edge_frame *frame, struct offer *ret_offer)
{
    struct bytes records = frame->value, data;
    uint16_t type;
    uint8_t ignored[4];
    if (frame->kind != EDGE_NAME || !dns_record_take(&records, &type, &data) ||
        type != DNS_TYPE_PTR)
        return false;
    ASSERT(data.size_bytes <= DNS_NAME_BYTES_MAX);
    struct dns_name name = {.size_bytes = (uint8_t)data.size_bytes};
    memcpy(name.data, data.data, data.size_bytes);
    *ret_offer = (struct offer){.key = frame->key,
                                .value = frame->value,
                                .dashed = dns_name_dashed_address(&name, ignored)};
    return true;
}

void edge_pointers_add(struct edge_pointers *pointers, const struct edge_frame *frame)
{
    struct offer wanted;
    if (!offer_of(frame, &wanted))
        return;
    struct offer *offer = MEM_NEW(struct offer);
    *offer = wanted;
    if (RB_INSERT(offers, &pointers->offers, offer) != NULL)
        mem_free(offer);
}

void edge_pointers_remove(struct edge_pointers *pointers, const struct edge_frame *frame)
{
    struct offer wanted;
    if (!offer_of(frame, &wanted))
        return;
    struct offer *offer = RB_FIND(offers, &pointers->offers, &wanted);
    if (offer != NULL)
        drop(pointers, offer);
}

struct bytes edge_pointers_choose(struct edge_pointers *pointers, const struct edge_frame *frame)
{
    struct offer least = {.key = frame->key};
    if (frame->kind != EDGE_NAME)
        return frame->value;
    const struct offer *best = RB_NFIND(offers, &pointers->offers, &least);
    return best != NULL && compare_bytes(best->key, frame->key) == 0 ? best->value : frame->value;
}
