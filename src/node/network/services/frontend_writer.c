#include "src/node/network/services/frontend_writer.h"

#include "base/hash.h"
#include "base/memory.h"

/* About 6,000 new elements. Until a transaction ends, the kernel keeps a notification of about 8 KB
 * for each. */
#define TRANSACTION_BYTES_MAX ((size_t)256 << 10)
#define INITIAL_BUCKETS_MAX   8192

bool frontend_keeps_bucket(const struct frontend *before, const struct frontend *after,
                           uint32_t index)
{
    return before != NULL && after != NULL && before->buckets_count == after->buckets_count &&
           before->inside_only == after->inside_only && before->sticky == after->sticky &&
           is_same_backend(&before->buckets[index], &after->buckets[index]);
}

static bool keeps_timeout(const struct frontend *before, const struct frontend *after)
{
    return before != NULL && after != NULL && before->inside_only == after->inside_only &&
           before->sticky_timeout_s == after->sticky_timeout_s;
}

static bool keeps_sources(const struct frontend *before, const struct frontend *after)
{
    bool same = before != NULL && after != NULL && before->restricted == after->restricted &&
                before->sources_count == after->sources_count;
    for (size_t i = 0; same && i < before->sources_count; i++)
        same = before->sources[i].network == after->sources[i].network &&
               before->sources[i].prefix_bits == after->sources[i].prefix_bits;
    return same;
}

/* Adds or deletes the elements of `frontend` that `other` does not have. */
static void put_own_elements(struct nft *nft, const struct frontend *frontend,
                             const struct frontend *other, bool add)
{
    if (frontend == NULL)
        return;
    for (uint32_t i = 0; i < frontend->buckets_count; i++)
        if (!frontend_keeps_bucket(frontend, other, i))
            podnet_put_bucket(nft, frontend, i, add);
    if (frontend->masqueraded && (other == NULL || !other->masqueraded))
        podnet_put_masqueraded(nft, frontend, add);
    if (frontend->held && (other == NULL || !other->held))
        podnet_put_held(nft, frontend, add);
    if (frontend->sticky_timeout_s > 0 && !keeps_timeout(frontend, other))
        podnet_put_timeout(nft, frontend, add);
    if (frontend->restricted && !keeps_sources(frontend, other))
        podnet_put_sources(nft, frontend, add);
}

void frontend_writer_init(struct frontend_writer *writer, struct podnet *podnet,
                          struct error *error)
{
    *writer = (struct frontend_writer){
        .podnet = podnet, .error = error, .has_failed = podnet->rules_socket == NULL};
    if (writer->has_failed)
        error_set(error, ERROR_UNSUPPORTED, "the kernel does not support nf_tables");
    podnet_name_frontends(podnet, writer->table);
    nft_init(&writer->nft, writer->table);
}

static bool is_transaction_full(const struct frontend_writer *writer)
{
    return writer->nft.messages.size_bytes >= TRANSACTION_BYTES_MAX;
}

static void end_transaction(struct frontend_writer *writer)
{
    writer->has_failed = writer->has_failed ||
                         nft_commit(&writer->nft, writer->podnet->rules_socket, writer->error) < 0;
}

void frontend_writer_replace(struct frontend_writer *writer, const struct frontend *before,
                             const struct frontend *after)
{
    if (is_transaction_full(writer))
        end_transaction(writer);
    if (writer->has_failed)
        return;
    put_own_elements(&writer->nft, before, after, false);
    put_own_elements(&writer->nft, after, before, true);
}

/* Adds all frontends to an empty table. The open transaction makes all of them work, but some may
 * have only one backend until a later one. Nodes differ in which backend that is. */
static void fill_services_table(struct frontend_writer *writer)
{
    const struct podnet *podnet = writer->podnet;
    MEM_AUTO struct frontend *initial = MEM_NEW_ARRAY(struct frontend, podnet->frontends_count + 1);
    size_t totals[2] = {0}; /* Affinity suffers most, so it has a budget of its own. */
    for (size_t i = 0; i < podnet->frontends_count; i++) {
        struct frontend *frontend = &initial[i];
        *frontend = podnet->frontends[i];
        totals[frontend->sticky] += frontend->buckets_count;
        if (frontend->buckets_count > 1 && totals[frontend->sticky] > INITIAL_BUCKETS_MAX) {
            frontend->buckets += hash64_pair(podnet->network, i) % frontend->buckets_count;
            frontend->buckets_count = 1;
        }
        put_own_elements(&writer->nft, frontend, NULL, true);
    }
    for (size_t i = 0; i < podnet->frontends_count; i++)
        frontend_writer_replace(writer, &initial[i], &podnet->frontends[i]);
}

int frontend_writer_finish(struct frontend_writer *writer)
{
    end_transaction(writer);
    nft_fini(&writer->nft);
    return writer->has_failed ? error_prefix(writer->error, "Services") : 0;
}

static int write_services_table(struct podnet *podnet, enum queue_rule queue_rule,
                                struct error *error)
{
    struct frontend_writer writer;
    frontend_writer_init(&writer, podnet, error);
    podnet_put_services_table(podnet, &writer.nft, queue_rule);
    fill_services_table(&writer);
    return frontend_writer_finish(&writer);
}

int podnet_write_frontends(struct podnet *podnet, struct error *error)
{
    for (enum queue_rule rule = 0; rule < QUEUE_RULE_NONE && podnet->hold_queue != 0; rule++) {
        struct error ignored = ERROR_INIT;
        podnet->lacks_queues = write_services_table(podnet, rule, &ignored) < 0;
        if (!podnet->lacks_queues)
            return 0;
    }
    int result = write_services_table(podnet, QUEUE_RULE_NONE, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        return error_set(
            error, ERROR_UNSUPPORTED,
            "Services require kernel modules, and the kernel lacks one of: nft_chain_nat, nft_nat, "
            "nft_fib_ipv4, nft_numgen, nft_hash, nft_reject_ipv4");
    return result;
}

int podnet_remove_frontends(struct podnet *podnet, struct error *error)
{
    struct frontend_writer writer;
    if (podnet->rules_socket == NULL)
        return 0;
    frontend_writer_init(&writer, podnet, error);
    nft_table_delete(&writer.nft);
    podnet->frontends_synced = false;
    return frontend_writer_finish(&writer);
}
