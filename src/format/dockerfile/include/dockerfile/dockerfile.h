/* Parses a Dockerfile into stages, instructions, flags and words. Variables are expanded later
 * (dockerfile/expand.h), because their values depend on the base image. Unsupported features are
 * rejected here, with a line number, before any step runs.
 *
 * Reference: docs.docker.com/reference/dockerfile. */
#ifndef SHOAL_DOCKERFILE_H
#define SHOAL_DOCKERFILE_H

#include <stddef.h>

#include "base/arena.h"
#include "base/error.h"

#define DOCKERFILE_BYTES_MAX        ((size_t)256 << 10)
#define DOCKERFILE_INSTRUCTIONS_MAX 4096
/* Arena size that is enough to parse any file of DOCKERFILE_BYTES_MAX. */
#define DOCKERFILE_ARENA_BYTES_MAX ((size_t)64 << 20)

enum dockerfile_verb {
    DOCKERFILE_ADD,
    DOCKERFILE_ARG,
    DOCKERFILE_CMD,
    DOCKERFILE_COPY,
    DOCKERFILE_ENTRYPOINT,
    DOCKERFILE_ENV,
    DOCKERFILE_EXPOSE,
    DOCKERFILE_FROM,
    DOCKERFILE_HEALTHCHECK,
    DOCKERFILE_LABEL,
    DOCKERFILE_MAINTAINER,
    DOCKERFILE_ONBUILD,
    DOCKERFILE_RUN,
    DOCKERFILE_SHELL,
    DOCKERFILE_STOPSIGNAL,
    DOCKERFILE_USER,
    DOCKERFILE_VOLUME,
    DOCKERFILE_WORKDIR,
};

struct dockerfile_flag {
    const char *name;  /* Without dashes, such as "chown". */
    const char *value; /* Unquoted, but not expanded. "true" or "false" for a Boolean flag. */
};

/* A heredoc: the text between <<NAME and NAME. */
struct dockerfile_heredoc {
    const char *name;
    const char *text;
    bool is_literal; /* Written as <<'NAME', so variables are not expanded. */
};

/* The meaning of `words` depends on the verb:
 *   ADD, COPY             sources, then the target; "<<NAME" sources match `heredocs` in order
 *   ARG, ENV, LABEL       name and value pairs; the value is NULL for an ARG without a default
 *   CMD, ENTRYPOINT, RUN  an argv if `is_exec`, otherwise one shell command
 *   HEALTHCHECK           like CMD; empty for HEALTHCHECK NONE
 *   FROM                  the image
 *   ONBUILD               the trigger, including its heredocs
 *   others                as written */
struct dockerfile_instruction {
    enum dockerfile_verb verb;
    unsigned int line;  /* First line, counted from 1. */
    const char *source; /* The instruction joined into one line, for display. */
    const struct dockerfile_flag *flags;
    size_t flags_count;
    bool is_exec;   /* Written as a JSON array. */
    bool is_script; /* RUN: the command is its only heredoc, which starts with "#!". */
    const char **words;
    size_t words_count;
    const struct dockerfile_heredoc *heredocs;
    size_t heredocs_count;
};

struct dockerfile_stage {
    const char *name; /* The lowercase name in FROM ... AS name, or "". */
    struct dockerfile_instruction *from;
    struct dockerfile_instruction *instructions; /* The instructions after FROM. */
    size_t instructions_count;
};

struct dockerfile {
    char escape;                              /* '\\' or '`' */
    struct dockerfile_instruction *arguments; /* ARGs before the first FROM. */
    size_t arguments_count;
    struct dockerfile_stage *stages; /* At least one. */
    size_t stages_count;
};

/* Parses `text` into `arena`, which must allow DOCKERFILE_ARENA_BYTES_MAX. Fails with
 * ERROR_INVALID, ERROR_UNSUPPORTED or ERROR_LIMIT, and a message such as "NAME:LINE: ...". */
int dockerfile_parse(const char *name, const char *text, size_t size_bytes, struct arena *arena,
                     struct dockerfile *ret_dockerfile, struct error *error);

/* Parses the trigger of an ONBUILD instruction, and gives it the line number `line`. Needs no more
 * of `arena` than it would as part of a Dockerfile. */
int dockerfile_parse_trigger(const char *text, unsigned int line, struct arena *arena,
                             struct dockerfile_instruction *ret_instruction, struct error *error);

/* Returns a flag's value, or NULL if it is absent. --mount and --exclude can repeat; iterate over
 * `flags` for them. */
const char *dockerfile_flag(const struct dockerfile_instruction *instruction, const char *name);
/* Returns the last stage before `before` that has this name, in any case, or -1. */
long dockerfile_find_stage(const struct dockerfile *dockerfile, const char *name, size_t before);

#endif
