#include "src/agent/ingress_proxy/ptr_records.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/tree.h"
#include "dns/zone.h"

struct candidate {
    RB_ENTRY(candidate) node;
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
static int compare(const struct candidate *a, const struct candidate *b)
{
    int order = compare_bytes(a->key, b->key);
    if (order == 0)
        order = a->dashed - b->dashed;
    return order != 0 ? order : compare_bytes(a->value, b->value);
}

RB_HEAD(candidates, candidate);
TREE_GENERATE(candidates, candidate, node, compare)

struct ptr_records {
    struct candidates candidates;
};

struct ptr_records *ptr_records_new(void)
{
    struct ptr_records *pointers = MEM_NEW(struct ptr_records);
    RB_INIT(&pointers->candidates);
    return pointers;
}

static void drop(struct ptr_records *pointers, struct candidate *candidate)
{
    RB_REMOVE(candidates, &pointers->candidates, candidate);
    mem_free(candidate);
}

void ptr_records_free(struct ptr_records *pointers)
{
    if (pointers == NULL)
        return;
    while (!RB_EMPTY(&pointers->candidates))
        drop(pointers, RB_ROOT(&pointers->candidates));
    mem_free(pointers);
}

/* Returns false if the frame is not a PTR entry. */
static bool candidate_of(const struct ingress_frame *frame, struct candidate *ret_candidate)
{
    struct bytes records = frame->value, data;
    uint16_t type;
    uint8_t ignored[4];
    if (frame->kind != INGRESS_NAME || !dns_record_take(&records, &type, &data) ||
        type != DNS_TYPE_PTR)
        return false;
    ASSERT(data.size_bytes <= DNS_NAME_BYTES_MAX);
    struct dns_name name = {.size_bytes = (uint8_t)data.size_bytes};
    memcpy(name.data, data.data, data.size_bytes);
    *ret_candidate = (struct candidate){.key = frame->key,
                                        .value = frame->value,
                                        .dashed = dns_name_dashed_address(&name, ignored)};
    return true;
}

void ptr_records_add(struct ptr_records *pointers, const struct ingress_frame *frame)
{
    struct candidate wanted;
    if (!candidate_of(frame, &wanted))
        return;
    struct candidate *candidate = MEM_NEW(struct candidate);
    *candidate = wanted;
    if (RB_INSERT(candidates, &pointers->candidates, candidate) != NULL)
        mem_free(candidate);
}

void ptr_records_remove(struct ptr_records *pointers, const struct ingress_frame *frame)
{
    struct candidate wanted;
    if (!candidate_of(frame, &wanted))
        return;
    struct candidate *candidate = RB_FIND(candidates, &pointers->candidates, &wanted);
    if (candidate != NULL)
        drop(pointers, candidate);
}

struct bytes ptr_records_choose(struct ptr_records *pointers, const struct ingress_frame *frame)
{
    struct candidate least = {.key = frame->key};
    if (frame->kind != INGRESS_NAME)
        return frame->value;
    const struct candidate *best = RB_NFIND(candidates, &pointers->candidates, &least);
    return best != NULL && compare_bytes(best->key, frame->key) == 0 ? best->value : frame->value;
}
