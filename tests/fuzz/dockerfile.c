/* Fuzzes Dockerfile and .dockerignore parsing. Checks that accepted input satisfies the invariants,
 * and that errors include a position. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "dockerfile/dockerfile.h"
#include "dockerfile/expand.h"
#include "dockerfile/ignore.h"
#include "dockerfile/mode.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *value_of(void *context, const char *name)
{
    return name[0] >= 'a' ? "a.b/c d" : NULL;
}

static void check_instruction(const struct dockerfile *dockerfile,
                              const struct dockerfile_instruction *instruction)
{
    const struct dockerfile_values values = {.lookup = value_of, .escape = dockerfile->escape};
    ASSERT(instruction->line > 0 && instruction->source != NULL);
    for (size_t i = 0; i < instruction->words_count; i++) {
        struct buf out = BUF_INIT;
        struct error ignored = ERROR_INIT;
        if (instruction->words[i] != NULL)
            (void)dockerfile_expand(instruction->words[i], &values, &out, &ignored);
        buf_fini(&out);
    }
    for (size_t i = 0; i < instruction->heredocs_count; i++)
        ASSERT(instruction->heredocs[i].text != NULL);
    for (size_t i = 0; i < instruction->flags_count; i++)
        ASSERT(dockerfile_chmod(instruction->flags[i].value, 0644) <= 07777);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    struct dockerfile dockerfile;
    struct dockerfile_ignore ignore;
    struct error error = ERROR_INIT;
    arena_init(&arena, DOCKERFILE_ARENA_BYTES_MAX);
    if (dockerfile_parse("file", (const char *)data, size, &arena, &dockerfile, &error) < 0)
        ASSERT(string_has_prefix(error.message, "file"));
    else
        for (size_t i = 0; i < dockerfile.stages_count; i++)
            for (size_t j = 0; j < dockerfile.stages[i].instructions_count; j++)
                check_instruction(&dockerfile, &dockerfile.stages[i].instructions[j]);
    arena_clear(&arena);
    if (dockerfile_ignore_parse((const char *)data, size, &arena, &ignore, &error) == 0)
        (void)dockerfile_ignores(&ignore, "some/path/to/a/file.txt");
    arena_fini(&arena);
    return 0;
}
