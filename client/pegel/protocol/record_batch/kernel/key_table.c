/* The loops over compaction's hash table of keys. key_table_reference.py documents the table and
 * each function, and tests require the same results from both files.
 *
 * Each position that is read from the table is checked before it is used. No other thread runs
 * during a call, so callers pass short lists.
 */
#define Py_LIMITED_API 0x030B0000 /* one binary for Python 3.11 and later */
#include <Python.h>

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { SLOT_BYTES = 4, DELTA_BYTES = 4, VARINT_BYTES_MAX = 10 };

typedef struct {
    Py_buffer entries, slots;
    int64_t size, slot_count;
    uint32_t position_mask;
} Table;

/* A key, and what `search` has found out about it. */
typedef struct {
    char *bytes;
    Py_ssize_t size;
    uint8_t length[VARINT_BYTES_MAX]; /* `size` as a varint */
    int length_size;
    uint32_t tag;
    uint8_t *slot;
    uint8_t *delta; /* where the key's entry begins, or NULL if the table lacks the key */
} Key;

static bool refuse(const char *reason) {
    PyErr_SetString(PyExc_ValueError, reason);
    return false;
}

static inline uint32_t load(const uint8_t *at) {
    uint32_t number;
    memcpy(&number, at, sizeof number);
    return number;
}

static inline void store(uint8_t *at, uint32_t number) { memcpy(at, &number, sizeof number); }

static bool read_number(PyObject *object, int64_t *number) {
    if (!object) return false;
    *number = PyLong_AsLongLong(object);
    return *number != -1 || !PyErr_Occurred();
}

/* Check that a call has `expected` arguments, and take the table from the first two. */
static bool open_table(PyObject *const *arguments, Py_ssize_t given, Py_ssize_t expected,
                       Table *table) {
    if (given != expected) {
        PyErr_Format(PyExc_TypeError, "expected %zd arguments, got %zd", expected, given);
        return false;
    }
    if (PyObject_GetBuffer(arguments[0], &table->entries, PyBUF_WRITABLE) < 0) return false;
    if (PyObject_GetBuffer(arguments[1], &table->slots, PyBUF_WRITABLE) < 0) {
        PyBuffer_Release(&table->entries);
        return false;
    }
    table->size = table->entries.len;
    if (table->size > UINT32_MAX) table->size = UINT32_MAX;
    table->slot_count = table->slots.len / SLOT_BYTES;
    table->position_mask = table->size ? UINT32_MAX >> __builtin_clz((uint32_t)table->size) : 0;
    return true;
}

static void close_table(Table *table) {
    PyBuffer_Release(&table->entries);
    PyBuffer_Release(&table->slots);
}

/* Return the length of two lists, or -1 with an exception set. */
static Py_ssize_t common_length(PyObject *keys, PyObject *offsets) {
    Py_ssize_t count = PyList_Size(keys);
    if (count < 0 || PyList_Size(offsets) < 0) return -1;
    if (count == PyList_Size(offsets)) return count;
    refuse("the numbers of keys and offsets differ");
    return -1;
}

static inline bool is_stored_at(const Table *table, int64_t at, const Key *key) {
    if (key->size > table->size - at - key->length_size) return false;
    const uint8_t *stored = (const uint8_t *)table->entries.buf + at;
    return memcmp(stored, key->length, key->length_size) == 0 &&
           memcmp(stored + key->length_size, key->bytes, key->size) == 0;
}

/* Fill in `key` for `object`, which may be NULL after an error. Return false after an error. */
static inline bool search(const Table *table, PyObject *object, Key *key) {
    if (!object) return false;
    if (!PyBytes_CheckExact(object)) { /* The hash of a subclass could run any code. */
        PyErr_SetString(PyExc_TypeError, "a key must be bytes");
        return false;
    }
    if (PyBytes_AsStringAndSize(object, &key->bytes, &key->size) < 0) return false;
    uint64_t folded = (uint64_t)key->size << 1;
    for (key->length_size = 0; folded > 0x7F; folded >>= 7) {
        key->length[key->length_size++] = (uint8_t)(folded | 0x80);
    }
    key->length[key->length_size++] = (uint8_t)folded;

    uint64_t hash = (uint64_t)(int64_t)PyObject_Hash(object), slot = hash;
    key->tag = (uint32_t)(hash >> 32) & ~table->position_mask;
    for (int64_t stride = 0; stride < table->slot_count; stride++) {
        slot = (slot + (uint64_t)stride) & (uint64_t)(table->slot_count - 1);
        key->slot = (uint8_t *)table->slots.buf + slot * SLOT_BYTES;
        uint32_t content = load(key->slot), at = content & table->position_mask;
        if (at < DELTA_BYTES) {
            key->delta = NULL;
            return true;
        }
        if (content - at == key->tag && is_stored_at(table, at, key)) {
            key->delta = (uint8_t *)table->entries.buf + (at - DELTA_BYTES);
            return true;
        }
    }
    return refuse("the table has no free slot");
}

/* Write an entry without a delta for a key that `search` has not found, and advance `end`. */
static inline bool add_entry(const Table *table, Key *key, int64_t *end) {
    int64_t entry_size = (int64_t)key->size + key->length_size + DELTA_BYTES;
    if (*end < 0 || entry_size > table->size - *end) {
        return refuse("a key does not fit into the table");
    }
    key->delta = (uint8_t *)table->entries.buf + *end;
    memcpy(key->delta + DELTA_BYTES, key->length, key->length_size);
    memcpy(key->delta + DELTA_BYTES + key->length_size, key->bytes, key->size);
    store(key->slot, key->tag + (uint32_t)(*end + DELTA_BYTES));
    *end += entry_size;
    return true;
}

static PyObject *put_into(const Table *table, PyObject *keys, PyObject *offsets,
                          int64_t base_offset, int64_t end) {
    Py_ssize_t count = common_length(keys, offsets), added = 0;
    if (count < 0) return NULL;
    for (Py_ssize_t i = 0; i < count; i++) {
        int64_t offset;
        Key key;
        if (!read_number(PyList_GetItem(offsets, i), &offset)) return NULL;
        uint64_t delta = (uint64_t)offset - (uint64_t)base_offset;
        if (offset < base_offset || delta > UINT32_MAX) {
            refuse("an offset does not fit into the table");
            return NULL;
        }
        if (!search(table, PyList_GetItem(keys, i), &key)) return NULL;
        if (!key.delta) {
            if (!add_entry(table, &key, &end)) return NULL;
            added++;
        }
        store(key.delta, (uint32_t)delta);
    }
    return Py_BuildValue("Ln", (long long)end, added);
}

static PyObject *put_keys(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                          Py_ssize_t given) {
    Table table;
    int64_t base_offset, end;
    if (!open_table(arguments, given, 6, &table)) return NULL;
    PyObject *result = read_number(arguments[4], &base_offset) && read_number(arguments[5], &end)
                           ? put_into(&table, arguments[2], arguments[3], base_offset, end)
                           : NULL;
    close_table(&table);
    return result;
}

static PyObject *find_key(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                          Py_ssize_t given) {
    Table table;
    Key key;
    if (!open_table(arguments, given, 3, &table)) return NULL;
    PyObject *result = search(&table, arguments[2], &key)
                           ? PyLong_FromLongLong(key.delta ? (long long)load(key.delta) : -1)
                           : NULL;
    close_table(&table);
    return result;
}

static PyObject *compare_with(const Table *table, PyObject *keys, PyObject *offsets,
                              int64_t base_offset) {
    Py_ssize_t count = common_length(keys, offsets);
    PyObject *result = count < 0 ? NULL : PyBytes_FromStringAndSize(NULL, count);
    if (!result) return NULL;
    char *latest = PyBytes_AsString(result);
    for (Py_ssize_t i = 0; i < count; i++) {
        int64_t offset;
        Key key;
        if (!read_number(PyList_GetItem(offsets, i), &offset) ||
            !search(table, PyList_GetItem(keys, i), &key)) {
            Py_DECREF(result);
            return NULL;
        }
        uint64_t delta = (uint64_t)offset - (uint64_t)base_offset;
        latest[i] = !key.delta || (offset >= base_offset && delta >= load(key.delta));
    }
    return result;
}

static PyObject *are_latest(PyObject *Py_UNUSED(module), PyObject *const *arguments,
                            Py_ssize_t given) {
    Table table;
    int64_t base_offset;
    if (!open_table(arguments, given, 5, &table)) return NULL;
    PyObject *result = read_number(arguments[4], &base_offset)
                           ? compare_with(&table, arguments[2], arguments[3], base_offset)
                           : NULL;
    close_table(&table);
    return result;
}

/* kernel.c adds these functions to the module. */
#define FUNCTION(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}
__attribute__((visibility("hidden"))) PyMethodDef key_table_functions[] = {
    FUNCTION(put_keys), FUNCTION(find_key), FUNCTION(are_latest), {0}};
