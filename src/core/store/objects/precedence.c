/* Lets a version prevail over a later one whose content ranks lower (proto/state.md 3.12).
 *
 * A node that is cut off can write an object later than the majority did, and would win by its
 * clock. The merge cannot simply keep the older version instead. Anti-entropy and clients rely on
 * the version of a key never decreasing. A node that sees both versions therefore *reissues* the
 * one that ranks higher: it writes the same content again under a new clock.
 *
 * Versions rank by their precedence, and then by their original, which is the version that first
 * had their content. A reissue thus ranks the same as the version that it repeats. Several nodes
 * may reissue one version without causing further reissues, and a real edit of it outranks them
 * all. */
#include "store/precedence.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "src/core/store/objects/entries.h"

/* The bits that count the writes of one term. */
#define COUNT_MASK ((UINT64_C(1) << 24) - 1)

/* Saturates, because a faulty peer can send any number. */
static uint64_t successor(uint64_t precedence)
{
    return precedence + (precedence < UINT64_MAX);
}

uint64_t precedence_in_term(uint64_t base, uint64_t term)
{
    if (term == 0)
        return base;
    return term > base ? term : successor(base);
}

uint64_t precedence_next_term(uint64_t precedence)
{
    return successor(precedence | COUNT_MASK);
}

bool precedence_is_same_term(uint64_t a, uint64_t b)
{
    return (a | COUNT_MASK) == (b | COUNT_MASK);
}

uint64_t store_precedence_max(const struct store *store)
{
    return store->precedence_max;
}

int precedence_compare(const struct version *a, const struct version *b)
{
    if (a->precedence != b->precedence)
        return compare_u64(a->precedence, b->precedence);
    return object_stamp_compare(object_version_original(a), object_version_original(b));
}

/* Returns true if `later` builds on the same proposal as `version`, despite its lower precedence.
 *
 * An origin that gives up on its coordinator stores its proposal with the precedence of the parent,
 * and clients may then write on top of that. The coordinator may have accepted the same proposal
 * with a higher precedence. When that copy arrives, it must not undo the writes that followed it.
 *
 * Such a write is a child of the proposal, or was made by the origin no earlier than the proposal.
 * A reissue counts as made at the time of its original, because the origin may reissue an earlier
 * write while it waits for the verdict. */
static bool is_continued_by(const struct version *version, const struct version *later)
{
    const struct wire_version proposal = version->view.version,
                              written = object_version_original(later);
    return later->precedence < version->precedence &&
           memcmp(version->view.uid, later->view.uid, 16) == 0 &&
           ((written.node == proposal.node && written.hlc >= proposal.hlc) ||
            object_stamp_compare(object_version_parent(later), proposal) == 0);
}

bool precedence_overrules(const struct version *loser, const struct version *winner)
{
    return precedence_compare(loser, winner) > 0 && !is_continued_by(loser, winner);
}

struct version *precedence_reissue(struct store *store, const struct version *version)
{
    struct buf encoded = BUF_INIT;
    struct wire_arena arena;
    struct wire_object object;
    object_version_encode(version, &encoded);
    wire_arena_init(&arena, 1); /* Decoding an object needs no arena space. */
    enum wire_verdict verdict = wire_object_decode(bytes_of_buf(&encoded), &arena, &object);
    ASSERT(verdict == WIRE_OK);
    object.has_original = true;
    object.original = object_version_original(version);
    object.creator = object_version_creator(version);
    object.has_parent = true;
    object.parent = object.version;
    /* The wall clock is not needed, and may be unverified. */
    object.version =
        (struct wire_version){.hlc = hlc_next(&store->hlc, 0), .node = store->config.node};
    struct version *reissued = object_version_new(store, &object);
    /* A reissue wins by its clock. With a higher rank, it could undo an edit of its parent. */
    ASSERT(object_version_compare(reissued, version) > 0);
    ASSERT(precedence_compare(reissued, version) == 0);
    wire_arena_fini(&arena);
    buf_fini(&encoded);
    return reissued;
}
