/* Helpers for the model tests. */
#ifndef SHOAL_TESTS_SPEC_SUPPORT_H
#define SHOAL_TESTS_SPEC_SUPPORT_H

#include "base/buf.h"
#include "model/load.h"

/* Returns the file's NUL-terminated contents, or fails the test. Release with mem_free(). */
char *read_file(const char *path, size_t *ret_size_bytes);
/* Returns the sorted names in `directory` that end in `suffix`. Release with free_names(). */
char **list_files(const char *directory, const char *suffix, size_t *ret_count);
void free_names(char **names, size_t count);
/* Fails unless the file has the generated text. SHOAL_UPDATE_GOLDEN=1 writes it first. */
void expect_page(const char *path, struct buf *page);

/* Describes the result of loading `text`, in the format of the .expect files. */
void describe_load(const char *text, size_t size_bytes, struct buf *description);
/* Returns the single object in `text`, which must be valid. */
struct model_object load_one(const char *text);

static inline struct bytes canonical_bytes(const struct model_object *object)
{
    return (struct bytes){.data = (const uint8_t *)object->canonical,
                          .size_bytes = object->size_bytes};
}

#endif
