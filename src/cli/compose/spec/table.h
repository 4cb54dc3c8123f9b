/* The notation of the field table, which is split over the files of this directory. */
#ifndef SHOAL_COMPOSE_SPEC_TABLE_H
#define SHOAL_COMPOSE_SPEC_TABLE_H

#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

enum {
    LIST = SPEC_LIST,
    SET = SPEC_LIST | SPEC_UNIQUE,
    SINGLE = SPEC_LIST | SPEC_SINGLE,
    NAMED = SPEC_NAMED,
    NAMES = SPEC_NAMED | SPEC_NAMES,
    NULLS = SPEC_NULLS,
    NULLABLE = SPEC_NULLABLE,
    MAP_ONLY = SPEC_MAP_ONLY,
    REQUIRED = SPEC_REQUIRED,
    ZERO = SPEC_ZERO,
    OPT_OUT = SPEC_OPT_OUT,
    ALWAYS = SPEC_ALWAYS,
    REPLACE = SPEC_REPLACE,
    WORDS = SPEC_NULLABLE | SPEC_ZERO | SPEC_ALWAYS | SPEC_REPLACE,
};

#define IS(name_, type_, flags_)    .name = (name_), .type = SPEC_##type_, .flags = (flags_)
#define MAP(name_, fields_, flags_) IS(name_, MAP, flags_), .fields = (fields_)
/* A list of strings from which duplicates are removed. */
#define DISTINCT(name_, flags_)  IS(name_, TEXT, flags_), .identify = identify_text
#define HONORED(convert_, note_) .support = SPEC_HONORED, .convert = (convert_), .note = (note_)
#define WARNED(note_)            .support = SPEC_WARNED, .note = (note_)
#define HARMLESS(note_)          .support = SPEC_HARMLESS, .note = (note_)
#define REJECTED(note_)          .support = SPEC_REJECTED, .note = (note_)

extern const struct spec_field spec_service[], spec_build[], spec_deploy[], spec_device_request[],
    spec_ulimit[];

#endif
