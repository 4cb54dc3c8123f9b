/* The ordered set from which the store's indexes are built. index.h explains the structure, and why
 * it is not a red-black tree. */
#include "src/core/store/containers/index.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"

/* Maximum IDs per run. A full run takes 768 bytes, so a search needs seven comparisons and an
 * insertion moves up to twelve cache lines. */
#define RUN_MAX 128
/* Runs grow by this many IDs. On average, that wastes half as much space as doubling. */
#define RUN_STEP 16
/* Initial search stride. In a run of 128, interpolation is off by 4 on average. */
#define STRIDE_MIN 4u

/* The tag decides most comparisons without reading the item, which would miss the CPU cache. */
struct __attribute__((packed)) cell {
    uint32_t id;
    uint16_t tag; /* The top bits of the item's hash; 0 if the index has no hash. */
};

struct index_run {
    uint16_t count, capacity;
    struct cell cells[];
};

void index_init(struct index *index, index_compare compare, const void *context)
{
    *index = (struct index){.compare = compare, .context = context};
}

void index_init_hashed(struct index *index, index_compare compare, const struct index_hash *hash,
                       const void *context)
{
    index_init(index, compare, context);
    index->hash = hash;
}

void index_fini(struct index *index)
{
    for (size_t i = 0; i < index->runs_count; i++)
        mem_free(index->runs[i]);
    mem_free(index->runs);
    mem_free(index->heads);
    mem_free(index->finger);
    index_init_hashed(index, index->compare, index->hash, index->context);
}

static int compare(const struct index *index, const void *probe, uint32_t id)
{
    return index->compare(index->context, probe, id);
}

static uint64_t hash_of(const struct index *index, const void *probe)
{
    return index->hash != NULL ? index->hash->of_probe(probe) : 0;
}

static uint16_t tag_of(uint64_t hash)
{
    return (uint16_t)(hash >> 48);
}

uint64_t index_hash_of_uid(const uint8_t *uid)
{
    uint64_t hash = 0;
    for (size_t i = 0; uid != NULL && i < sizeof(hash); i++)
        hash = hash << 8 | uid[i];
    return hash;
}

/* Narrows the range of candidate runs by comparing only their first hashes. */
static void narrow_runs(const struct index *index, uint64_t hash, size_t *low, size_t *high)
{
    while (*high - *low > 1) {
        size_t middle = *low + (*high - *low) / 2;
        if (index->heads[middle] == hash)
            return; /* On a tie, which is rare, the items must be compared. */
        if (index->heads[middle] < hash)
            *low = middle;
        else
            *high = middle;
    }
}

/* Returns the last run whose first item is not greater than `probe`, or 0. */
static size_t find_run(const struct index *index, const void *probe, uint64_t hash)
{
    size_t low = 0, high = index->runs_count;
    if (index->hash != NULL)
        narrow_runs(index, hash, &low, &high);
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (compare(index, probe, index->runs[middle]->cells[0].id) >= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* Returns the probe's expected offset in its run, assuming uniform hashes. */
static uint32_t expected_offset(const struct index *index, size_t at, uint64_t hash)
{
    uint64_t first = index->heads[at];
    uint64_t last = at + 1 < index->runs_count ? index->heads[at + 1] : UINT64_MAX;
    uint32_t count = index->runs[at]->count;
    uint64_t step = (last - first) / count;
    if (hash <= first || step == 0)
        return 0;
    uint64_t offset = (hash - first) / step;
    return offset < count ? (uint32_t)offset : count - 1;
}

static struct index_at search_runs(const struct index *index, const void *probe)
{
    const uint64_t hash = hash_of(index, probe);
    const uint16_t tag = tag_of(hash);
    struct index_at at = {.run = find_run(index, probe, hash)};
    if (at.run == index->runs_count)
        return at;
    const struct index_run *run = index->runs[at.run];
    uint32_t low = 0, high = run->count;
    uint32_t middle = index->hash != NULL ? expected_offset(index, at.run, hash) : high / 2;
    uint32_t stride = index->hash != NULL ? STRIDE_MIN : RUN_MAX;
    while (low < high) {
        const struct cell cell = run->cells[middle];
        bool after = tag != cell.tag ? tag > cell.tag : compare(index, probe, cell.id) > 0;
        if (after)
            low = middle + 1;
        else
            high = middle;
        /* Take growing steps from the expected offset, then bisect. */
        if (high - low <= stride)
            middle = low + (high - low) / 2;
        else
            middle = after ? low + stride : high - 1 - stride;
        stride = stride < RUN_MAX ? 2 * stride : stride;
    }
    at.offset = low;
    if (low == run->count)
        at = (struct index_at){.run = at.run + 1};
    return at;
}

/* Checks whether `*at` or the next position is the result of a search. `*at` may be invalid. */
static bool search_near(const struct index *index, const void *probe, struct index_at *at)
{
    uint32_t id = index_get(index, *at);
    if (id == INDEX_NONE && (at->run != index->runs_count || at->offset != 0))
        return false;
    if (id == INDEX_NONE || compare(index, probe, id) <= 0) {
        id = index_before(index, *at);
        return id == INDEX_NONE || compare(index, probe, id) > 0;
    }
    *at = index_next(index, *at);
    id = index_get(index, *at);
    return id == INDEX_NONE || compare(index, probe, id) <= 0;
}

struct index_at index_lower(const struct index *index, const void *probe)
{
    if (index->finger == NULL)
        return search_runs(index, probe);
    if (!search_near(index, probe, index->finger))
        *index->finger = search_runs(index, probe);
    return *index->finger;
}

struct index_at index_lower_near(const struct index *index, const void *probe,
                                 struct index_at *hint)
{
    if (!search_near(index, probe, hint))
        *hint = index_lower(index, probe);
    return *hint;
}

uint32_t index_get(const struct index *index, struct index_at at)
{
    if (at.run >= index->runs_count || at.offset >= index->runs[at.run]->count)
        return INDEX_NONE;
    return index->runs[at.run]->cells[at.offset].id;
}

struct index_at index_first(void)
{
    return (struct index_at){.run = 0};
}

struct index_at index_next(const struct index *index, struct index_at at)
{
    ASSERT(at.run < index->runs_count);
    if (++at.offset == index->runs[at.run]->count)
        at = (struct index_at){.run = at.run + 1};
    return at;
}

struct store_position index_begin(const struct index *index, struct index_at at)
{
    return (struct store_position){true, at.run, at.offset, index->changes_count};
}

uint32_t index_step(const struct index *index, struct store_position *position)
{
    ASSERT(index_holds(index, position));
    const struct index_at at = {position->run, position->offset};
    const uint32_t id = index_get(index, at);
    if (id != INDEX_NONE)
        *position = index_begin(index, index_next(index, at));
    return id;
}

uint32_t index_before(const struct index *index, struct index_at at)
{
    if (at.offset > 0)
        return index->runs[at.run]->cells[at.offset - 1].id;
    if (at.run == 0)
        return INDEX_NONE;
    const struct index_run *run = index->runs[at.run - 1];
    return run->cells[run->count - 1].id;
}

uint32_t index_last(const struct index *index)
{
    if (index->runs_count == 0)
        return INDEX_NONE;
    const struct index_run *run = index->runs[index->runs_count - 1];
    return run->cells[run->count - 1].id;
}

uint32_t index_find(const struct index *index, const void *probe)
{
    uint32_t id = index_get(index, index_lower(index, probe));
    return id != INDEX_NONE && compare(index, probe, id) == 0 ? id : INDEX_NONE;
}

static struct index_run *run_resize(struct index_run *run, uint16_t capacity)
{
    run = mem_realloc(run, 1, sizeof(*run) + capacity * sizeof(struct cell));
    run->capacity = capacity;
    return run;
}

static struct index_run *run_new(const struct cell *cells, uint16_t count)
{
    struct index_run *run = run_resize(NULL, count < 8 ? 8 : count);
    run->count = count;
    if (count > 0)
        memcpy(run->cells, cells, count * sizeof(*cells));
    return run;
}

/* Updates the cached hash after the run's first item may have changed. */
static void set_head(struct index *index, size_t position)
{
    if (index->hash != NULL)
        index->heads[position] =
            index->hash->of_item(index->context, index->runs[position]->cells[0].id);
}

static void runs_add(struct index *index, size_t position, struct index_run *run)
{
    if (index->hash != NULL)
        MEM_GROW(index->heads, index->runs_count, index->heads_capacity);
    else if (index->finger == NULL && index->runs_count > 0)
        index->finger = MEM_NEW(struct index_at);
    MEM_GROW(index->runs, index->runs_count, index->runs_capacity);
    size_t moved = index->runs_count++ - position;
    memmove(index->runs + position + 1, index->runs + position, moved * sizeof(index->runs[0]));
    index->runs[position] = run;
    if (index->hash != NULL)
        memmove(index->heads + position + 1, index->heads + position,
                moved * sizeof(index->heads[0]));
    if (run->count > 0)
        set_head(index, position);
}

static void runs_remove(struct index *index, size_t position)
{
    mem_free(index->runs[position]);
    size_t moved = --index->runs_count - position;
    memmove(index->runs + position, index->runs + position + 1, moved * sizeof(index->runs[0]));
    if (index->hash != NULL)
        memmove(index->heads + position, index->heads + position + 1,
                moved * sizeof(index->heads[0]));
}

/* Splits the full run at `at` and returns the new position. At the end of the index it starts an
 * empty run instead, so that appending keeps runs full. */
static struct index_at split(struct index *index, struct index_at at)
{
    struct index_run *run = index->runs[at.run];
    ASSERT(run->count == RUN_MAX && at.offset <= RUN_MAX);
    bool at_end = at.run + 1 == index->runs_count && at.offset == run->count;
    uint16_t keep = at_end ? RUN_MAX : RUN_MAX / 2;
    runs_add(index, at.run + 1, run_new(run->cells + keep, (uint16_t)(run->count - keep)));
    run->count = keep;
    index->runs[at.run] = run_resize(run, keep);
    if (at.offset >= keep)
        at = (struct index_at){.run = at.run + 1, .offset = at.offset - keep};
    return at;
}

void index_insert(struct index *index, const void *item, uint32_t id)
{
    index->changes_count++;
    struct index_at at = index_lower(index, item);
    uint32_t next = index_get(index, at);
    ASSERT(next == INDEX_NONE || compare(index, item, next) < 0);
    if (index->runs_count == 0)
        runs_add(index, 0, run_new(NULL, 0));
    if (at.offset == 0 && at.run > 0)
        /* Append to the previous run instead, which may have free space. */
        at = (struct index_at){.run = at.run - 1, .offset = index->runs[at.run - 1]->count};
    if (index->runs[at.run]->count == RUN_MAX)
        at = split(index, at);
    struct index_run *run = index->runs[at.run];
    if (run->count == run->capacity) {
        unsigned capacity = run->capacity < RUN_STEP ? RUN_STEP : run->capacity + RUN_STEP;
        run = index->runs[at.run] =
            run_resize(run, (uint16_t)(capacity < RUN_MAX ? capacity : RUN_MAX));
    }
    memmove(run->cells + at.offset + 1, run->cells + at.offset,
            (run->count - at.offset) * sizeof(struct cell));
    run->cells[at.offset] = (struct cell){.id = id, .tag = tag_of(hash_of(index, item))};
    run->count++;
    index->count++;
    if (at.offset == 0)
        set_head(index, at.run);
}

/* Merges the run at `position` with the next one if together they are at most half full. */
static void join(struct index *index, size_t position)
{
    if (position + 1 >= index->runs_count)
        return;
    struct index_run *run = index->runs[position], *next = index->runs[position + 1];
    uint32_t count = (uint32_t)run->count + next->count;
    if (count > RUN_MAX / 2)
        return;
    if (count > run->capacity)
        run = index->runs[position] = run_resize(run, RUN_MAX / 2);
    memcpy(run->cells + run->count, next->cells, next->count * sizeof(struct cell));
    run->count = (uint16_t)count;
    runs_remove(index, position + 1);
}

void index_remove(struct index *index, const void *item, uint32_t id)
{
    index->changes_count++;
    struct index_at at = index_lower(index, item);
    ASSERT(index_get(index, at) == id);
    struct index_run *run = index->runs[at.run];
    run->count--;
    memmove(run->cells + at.offset, run->cells + at.offset + 1,
            (run->count - at.offset) * sizeof(struct cell));
    index->count--;
    if (run->count == 0) {
        runs_remove(index, at.run);
        return;
    }
    if (at.offset == 0)
        set_head(index, at.run);
    join(index, at.run);
    if (at.run > 0)
        join(index, at.run - 1);
}

void index_validate(const struct index *index, index_probe probe)
{
    union index_space space;
    uint32_t count = 0, before = INDEX_NONE;
    for (size_t r = 0; r < index->runs_count; r++) {
        const struct index_run *run = index->runs[r];
        ASSERT(run->count > 0 && run->count <= run->capacity && run->capacity <= RUN_MAX);
        ASSERT(index->hash == NULL ||
               index->heads[r] == index->hash->of_item(index->context, run->cells[0].id));
        for (uint32_t i = 0; i < run->count; i++) {
            if (before != INDEX_NONE)
                ASSERT(compare(index, probe(index->context, before, &space), run->cells[i].id) < 0);
            before = run->cells[i].id;
            ASSERT(index->hash == NULL ||
                   run->cells[i].tag == tag_of(index->hash->of_item(index->context, before)));
            count++;
        }
    }
    ASSERT(count == index->count);
}
