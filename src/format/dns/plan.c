/* Follows a plan of upstream queries, and builds the reply from their answers. */
#include "base/bytes.h"
#include "src/format/dns/resolve_internal.h"

/* Maximum length of an upstream chain of aliases. */
#define CHAIN_LENGTH_MAX 32

/* ---- Replies */

static void relay(const struct dns_query *query, const struct dns_reader *answer, size_t bytes_max,
                  struct buf *out)
{
    struct dns_reply reply;
    dns_reply_begin(&reply, query, out, bytes_max);
    dns_reply_copy(&reply, answer);
    dns_reply_end(&reply, answer->code, false);
}

/* Replaces `name` with the target of its CNAME record, and lowers `ttl_s` to that record's. Returns
 * false if it has none. */
static bool follow_alias(struct dns_reader answer, struct dns_name *name, uint32_t *ttl_s)
{
    struct dns_record record;
    while (answer.answers_count > 0 && dns_reader_next(&answer, &record)) {
        if (record.type != DNS_TYPE_CNAME || !dns_name_equal(&record.name, name))
            continue;
        if (!dns_reader_name(&answer, record.data_at, &record.name))
            return false;
        *name = record.name;
        *ttl_s = record.ttl_s < *ttl_s ? record.ttl_s : *ttl_s;
        return true;
    }
    return false;
}

/* Adds the answer's records that have the name and the wanted type. */
static void add_records(struct dns_reply *reply, struct dns_reader answer,
                        const struct dns_name *name)
{
    struct dns_record record;
    buf_auto_t data = BUF_INIT;
    while (answer.answers_count > 0 && dns_reader_next(&answer, &record)) {
        buf_clear(&data);
        if (!dns_type_matches(reply->query->type, record.type) ||
            !dns_name_equal(&record.name, name) || !dns_reader_data(&answer, &record, &data))
            continue;
        dns_reply_add(reply, DNS_ANSWER, name, record.type, record.ttl_s, bytes_of_buf(&data));
    }
}

/* Replies with an alias for the plan's name. The upstream aliases are merged into one. Otherwise a
 * reply that fit in a datagram could lose its addresses, and musl before 1.2.4 cannot use TCP. */
static void reply_with_alias(const struct dns_query *query, const struct dns_plan *plan,
                             const struct dns_reader *answer, size_t bytes_max, struct buf *out)
{
    struct dns_reply reply;
    struct dns_name canonical = plan->name;
    uint32_t ttl_s = DNS_TTL_S;
    for (int i = 0; i < CHAIN_LENGTH_MAX && !dns_type_matches(query->type, DNS_TYPE_CNAME); i++)
        if (!follow_alias(*answer, &canonical, &ttl_s))
            break;
    /* The alias of an ExternalName Service must name its target. */
    const struct dns_name *first = plan->kind == DNS_PLAN_ALIAS ? &plan->name : &canonical;
    dns_reply_begin(&reply, query, out, bytes_max);
    dns_reply_add(&reply, DNS_ANSWER, &query->name, DNS_TYPE_CNAME, ttl_s, dns_name_bytes(first));
    if (!dns_name_equal(first, &canonical))
        dns_reply_add(&reply, DNS_ANSWER, first, DNS_TYPE_CNAME, ttl_s, dns_name_bytes(&canonical));
    add_records(&reply, *answer, &canonical);
    reply.truncated = reply.truncated || answer->truncated;
    dns_reply_end(&reply, answer->code, false);
}

/* ---- The search list, as in glibc's res_search */

/* Moves to the next name. Returns false if there is none. */
static bool advance(const struct dns_search_list *list, struct dns_plan *plan)
{
    struct dns_search *search = &plan->search;
    if (search->is_bare && !search->bare_first)
        return false;
    search->is_bare = false;
    while (search->next_domain < list->domains_count)
        if (dns_name_join(&search->wanted, dns_name_labels_count(&search->wanted),
                          &list->domains[search->next_domain++], &plan->name))
            return true;
    plan->name = search->wanted;
    search->is_bare = true;
    return search->is_shortcut && !search->bare_first;
}

bool dns_search_begin(const struct dns_search_list *list, struct dns_plan *plan)
{
    struct dns_search *search = &plan->search;
    search->bare_first = dns_name_labels_count(&search->wanted) > list->ndots;
    if (!search->bare_first)
        return advance(list, plan);
    plan->name = search->wanted;
    search->is_bare = true;
    return search->is_shortcut || list->domains_count > 0;
}

static void end_search(const struct dns_domains *domains, const struct dns_query *query,
                       const struct dns_plan *plan, const struct dns_reader *answer,
                       size_t bytes_max, struct buf *out)
{
    /* The client queries the bare name itself, after any search domains of its own. */
    if (plan->search.is_bare && !plan->search.is_shortcut)
        dns_reply_empty(domains, query, plan->search.code_if_missing, bytes_max, out);
    /* There is no alias in this reply, so that a client that wants only one family continues. */
    else if (plan->type != query->type)
        dns_reply_empty(domains, query, DNS_CODE_OK, bytes_max, out);
    else
        reply_with_alias(query, plan, answer, bytes_max, out);
}

static bool resume_search(const struct dns_domains *domains, const struct dns_query *query,
                          struct dns_plan *plan, const struct dns_reader *answer, size_t bytes_max,
                          struct buf *out)
{
    struct dns_search *search = &plan->search;
    bool exists = answer->code == DNS_CODE_OK && (answer->answers_count > 0 || !answer->truncated);
    if (exists && answer->answers_count > 0) {
        end_search(domains, query, plan, answer, bytes_max, out);
        return true;
    }
    search->saw_empty = search->saw_empty || exists;
    if (plan->type != query->type) {
        plan->type = query->type;
    } else if (exists && search->any_family) {
        plan->type = query->type == DNS_TYPE_A ? DNS_TYPE_AAAA : DNS_TYPE_A;
        return false;
    } else if (answer->code == DNS_CODE_SERVER_FAILED) {
        search->saw_failure = true;
    } else if (!exists && answer->code != DNS_CODE_NO_NAME && !search->is_bare) {
        search->next_domain = DNS_SEARCHES_MAX; /* Any other error skips the remaining domains. */
    }
    if (advance(&domains->host, plan))
        return false;
    /* If the bare name is tried first, its result decides, and the client queries it again. */
    bool fails = search->saw_failure && !search->saw_empty && !search->bare_first;
    dns_reply_empty(domains, query, fails ? DNS_CODE_SERVER_FAILED : search->code_if_missing,
                    bytes_max, out);
    return true;
}

bool dns_resume(const struct dns_domains *domains, const struct dns_query *query,
                struct dns_plan *plan, struct bytes answer, size_t bytes_max, struct buf *out)
{
    struct dns_reader reader;
    /* An answer is truncated only if the server's TCP port failed. It is of use over UDP only. */
    bool answered = dns_reader_init(&reader, answer) &&
                    !(reader.truncated && bytes_max == DNS_MESSAGE_BYTES_MAX);
    if (!answered)
        reader = (struct dns_reader){.code = DNS_CODE_REFUSED};
    if (plan->kind == DNS_PLAN_SEARCH)
        return resume_search(domains, query, plan, &reader, bytes_max, out);
    if (plan->kind == DNS_PLAN_RELAY && answered)
        relay(query, &reader, bytes_max, out);
    else if (reader.code == DNS_CODE_OK || reader.code == DNS_CODE_NO_NAME)
        reply_with_alias(query, plan, &reader, bytes_max, out);
    else
        dns_reply_error(query, DNS_CODE_SERVER_FAILED, out);
    return true;
}
