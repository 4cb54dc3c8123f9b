/* Fuzzes Kubernetes protobuf request bodies. Checks that any input is decoded or rejected, and that
 * decoded documents can be validated. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "model/encoding/protobuf.h"
#include "model/load.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *document = NULL;
    struct error error = ERROR_INIT;
    int result = model_protobuf_read((struct bytes){data, size}, &document, &error);
    ASSERT((result == 0) == (document != NULL));
    ASSERT(result == 0 || error.message[0] != '\0');
    if (result != 0)
        return 0;
    struct model_object object;
    struct model_issues issues;
    if (model_load_json(document, NULL, &object, &issues) == 0)
        model_object_fini(&object);
    model_issues_fini(&issues);
    json_decref(document);
    return 0;
}
