/* Shared by the files of this module. */
#ifndef SHOAL_VOLUME_INTERNAL_H
#define SHOAL_VOLUME_INTERNAL_H

#include <jansson.h>

#include "volume/state.h"
#include "volume/volume.h"

#define VOLUMES     "volumes"
#define CREATED_DIR "volumes-made"
#define TRASH       ".trash"
#define INCOMING    ".incoming"
#define REPLICAS    ".replicas"
#define ABOUT       "about"
#define DATA        "data"

/* ---- volume.c */
/* These two return -1 with errno set on failure. */
int volume_open_directory(int dir_fd, const char *name, bool create);
/* Replaces a small file, atomically and durably. */
int volume_write_file(int dir_fd, const char *name, struct bytes contents);
/* Opens the subdirectory `name` of the data directory, and creates it first if `create` is set. */
int volume_open_below(const char *data_dir, const char *name, bool create, struct error *error);
int volume_set_about(const char *data_dir, const char *name, struct bytes about,
                     struct error *error);
/* Like `volume_accept`, for the directory `from`, which is relative to the volumes directory. */
int volume_accept_from(const char *data_dir, const char *from, const char *name, struct bytes about,
                       struct error *error);
/* The same for data that is already on disk. It does not wait for other writes to the disk. */
int volume_install(const char *data_dir, const char *from, const char *name, struct bytes about,
                   struct error *error);
/* Returns the volume name from a trash entry "TIME-NAME", or NULL for any other string. */
const char *volume_parse_discarded(const char *entry, uint64_t *ret_since_seconds);

/* ---- manifest.c */
/* IDs are hex strings, because JSON numbers cannot hold 64 bits. */
uint64_t volume_decode_id(const json_t *json);
json_t *volume_encode_id(uint64_t id);
/* Copies a string unless it does not fit. A truncated name could match another name. */
void volume_decode_text(const json_t *json, char *text, size_t size_bytes);

/* ---- rename.c. On failure, these return -1 with errno set. */
/* Renames `from` in `from_fd` to the first free name of the form "NAME-old-NUMBER". */
int volume_rename_aside(int from_fd, const char *from, int volumes_fd, const char *name);
/* Frees up `name` by renaming the volume that has it, if any. That volume becomes orphaned. */
int volume_vacate(int volumes_fd, const char *name);
bool volume_has_data(int dir_fd, const char *name);
/* Returns a number that changes when the directory is replaced by another one. */
uint64_t volume_identify_directory(int dir_fd, const char *path);

/* ---- state.c: the two conditions for a deletion */
bool volume_is_deleted(const struct volume_manifest *manifest, const struct volume_facts *facts);
bool volume_is_moved(const struct volume_manifest *manifest, const struct volume_facts *facts);

#endif
