package atmi

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"

	"muster/xatmi"
)

// An ATMIBuf refers to a buffer of any type. Its copies refer to the same one.
type ATMIBuf struct {
	Ctx *ATMICtx

	content *content
}

type content struct {
	value any   // a buffer of the package xatmi; elements are replaced, never changed
	size  int64 // as allocated; it limits only fielded buffers
	used  int64
	next  []fieldPlace // what BNext has yet to return

	isRequest bool
}

// A TypedBuffer is any buffer.
type TypedBuffer interface{ GetBuf() *ATMIBuf }

// GetBuf makes an ATMIBuf a TypedBuffer.
func (buf *ATMIBuf) GetBuf() *ATMIBuf { return buf }

// TpSetCtxt hands the buffer to another context, whose logger it then uses.
func (buf *ATMIBuf) TpSetCtxt(ac *ATMICtx) { buf.Ctx = ac }

func (ac *ATMICtx) newBuffer(value any) *ATMIBuf {
	buf := &ATMIBuf{Ctx: ac}
	buf.set(value)
	return buf
}

func (buf *ATMIBuf) value() any {
	if buf == nil || buf.content == nil {
		return nil
	}
	return buf.content.value
}

// set replaces the contents, whatever their type, and grows the buffer for them.
func (buf *ATMIBuf) set(value any) {
	if buf.content == nil {
		buf.content = &content{}
	}
	c := buf.content
	if c.value, c.used, c.next = value, sizeOf(value), nil; c.size < c.used+smallestBuffer {
		c.size = c.used + smallestBuffer
	}
}

// sizeOf returns the bytes that a buffer or the value of a field uses. It is no more than in
// Enduro/X, so that what fits there fits here.
func sizeOf(value any) int64 {
	if fields := fieldsIn(value); fields != nil {
		size := int64(headerBytes)
		for _, values := range fields {
			for _, each := range values {
				size += idBytes + sizeOf(each)
			}
		}
		return size
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Invalid:
		return 0
	case reflect.String:
		return int64(v.Len()) + 1
	case reflect.Slice:
		return int64(v.Len())
	case reflect.Struct:
		layout, _ := tables().View(value.(xatmi.View).Name)
		return int64(layout.Size)
	default:
		return int64(v.Type().Size())
	}
}

func bufferOf(tb TypedBuffer) *ATMIBuf {
	if v := reflect.ValueOf(tb); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	return tb.GetBuf()
}

// outgoing returns the contents of a buffer, which may be nil.
func outgoing(tb TypedBuffer) (any, ATMIError) {
	buf := bufferOf(tb)
	if buf.value() != nil && buf.content.used > messageBytes {
		return nil, fail(TPEINVAL, "the buffer has %d bytes; a message has up to %d", buf.content.used, messageBytes)
	}
	return buf.value(), nil
}

// snapshot returns contents that later changes to the buffer leave alone.
func snapshot(value any) any {
	switch v := value.(type) {
	case xatmi.UBF:
		return xatmi.UBF(copyFields(v))
	case xatmi.FML32:
		return xatmi.FML32(copyFields(v))
	case xatmi.View:
		v.Members = copyFields(v.Members)
		return v
	}
	return value
}

func copyFields(fields map[string][]any) map[string][]any {
	copied := make(map[string][]any, len(fields))
	for key, values := range fields {
		copied[key] = append([]any{}, values...)
	}
	return copied
}

// deliver puts what has arrived into a program's buffer. If nothing has, the buffer stays as it is.
func deliver(tb TypedBuffer, value any, flags int64) ATMIError {
	buf := bufferOf(tb)
	if value == nil || buf == nil {
		return nil
	}
	had, hadSubtype := typeOf(buf.value())
	if has, subtype := typeOf(value); flags&TPNOCHANGE != 0 && (has != had || subtype != hadSubtype) {
		return fail(TPEOTYPE, "a %s buffer has arrived, and TPNOCHANGE was given", strings.TrimSpace(has+" "+subtype))
	}
	buf.set(value)
	return nil
}

// typeOf returns the names that Enduro/X has for a type, since programs compare them.
func typeOf(value any) (name, subtype string) {
	switch v := value.(type) {
	case string:
		return "STRING", ""
	case []byte, xatmi.Octets:
		return "CARRAY", ""
	case json.RawMessage:
		return "JSON", ""
	case xatmi.UBF, xatmi.FML32:
		return "UBF", ""
	case xatmi.View:
		return "VIEW", v.Name
	}
	return "NULL", ""
}

// TpAlloc returns an empty buffer. A subtype is the name of a view.
func (ac *ATMICtx) TpAlloc(bufferType, subtype string, size int64) (*ATMIBuf, ATMIError) {
	if size < 0 || size > largestBuffer {
		return nil, fail(TPEINVAL, "the size of a buffer must be 0 to %d", largestBuffer)
	}
	var value any
	switch bufferType {
	case "NULL":
	case "STRING":
		value = ""
	case "CARRAY":
		value = make([]byte, size)
	case "X_OCTET":
		value = make(xatmi.Octets, size)
	case "JSON":
		value = json.RawMessage{}
	case "UBF":
		value = xatmi.UBF{}
	case "FML", "FML32":
		value = xatmi.FML32{}
	case "VIEW", "VIEW32", "X_COMMON", "X_C_TYPE":
		if _, err := tables().View(subtype); err != nil {
			return nil, fail(TPENOENT, "%v", err)
		}
		value = xatmi.View{Type: bufferType, Name: subtype, Members: map[string][]any{}}
	default:
		return nil, fail(TPEOTYPE, "%q is not a buffer type", bufferType)
	}
	buf := ac.newBuffer(value)
	if buf.content.size = buf.content.used; size < buf.content.used {
		size = buf.content.used
	}
	return buf, buf.TpRealloc(size)
}

// TpRealloc sets the size, which must hold the fields of a fielded buffer. Other buffers grow as
// they are set.
func (buf *ATMIBuf) TpRealloc(size int64) ATMIError {
	if buf == nil || buf.content == nil || size < 0 || size > largestBuffer {
		return fail(TPEINVAL, "TpRealloc needs a buffer, and a size of 0 to %d", largestBuffer)
	}
	if size < smallestBuffer {
		size = smallestBuffer
	}
	if size < buf.content.used && fieldsIn(buf.value()) != nil {
		return fail(TPEINVAL, "the buffer's fields need %d bytes", buf.content.used)
	}
	buf.content.size = size
	return nil
}

// TpFree empties a buffer at once. The garbage collector makes it optional.
// It leaves a service's request alone.
func (ac *ATMICtx) TpFree(buf *ATMIBuf) {
	if buf != nil && buf.content != nil && !buf.content.isRequest {
		*buf.content = content{}
	}
}

// TpTypes returns the size of a buffer, and stores its type and subtype unless the pointers are nil.
func (buf *ATMIBuf) TpTypes(bufferType, subtype *string) (int64, ATMIError) {
	if buf == nil || buf.content == nil {
		return FAIL, fail(TPEINVAL, "there is no buffer")
	}
	name, view := typeOf(buf.value())
	store(bufferType, name)
	store(subtype, view)
	return buf.content.size, nil
}

// TpTypes is the method of the buffer.
func (ac *ATMICtx) TpTypes(buf *ATMIBuf, bufferType, subtype *string) (int64, ATMIError) {
	return buf.TpTypes(bufferType, subtype)
}

func store[T any](place *T, value T) {
	if place != nil {
		*place = value
	}
}

// TpExport returns a buffer as JSON that names its type, in base64 with TPEX_STRING.
func (ac *ATMICtx) TpExport(tb TypedBuffer, flags int64) (string, ATMIError) {
	if err := checkFlags(flags, TPEX_STRING); err != nil {
		return "", err
	}
	text, err := tables().Export(bufferOf(tb).value())
	if flags&TPEX_STRING != 0 {
		return base64.StdEncoding.EncodeToString(text), translate(err)
	}
	return string(text), translate(err)
}

// TpImport replaces the contents of a buffer with the result of TpExport.
func (ac *ATMICtx) TpImport(exported string, tb TypedBuffer, flags int64) ATMIError {
	if flags&^(TPEX_STRING|TPEX_NOCHANGE) != 0 || bufferOf(tb) == nil {
		return fail(TPEINVAL, "TpImport needs a buffer, and takes the flags TPEX_STRING and TPEX_NOCHANGE")
	}
	text, err := []byte(exported), error(nil)
	if flags&TPEX_STRING != 0 {
		if text, err = base64.StdEncoding.DecodeString(exported); err != nil {
			return fail(TPEINVAL, "%v", err)
		}
	}
	value, err := tables().Import(text)
	if err != nil {
		return translate(err)
	}
	had, hadSubtype := typeOf(tb.GetBuf().value())
	if has, subtype := typeOf(value); flags&TPEX_NOCHANGE != 0 && (has != had || subtype != hadSubtype) {
		return fail(TPEINVAL, "the export is of a %s buffer, and TPEX_NOCHANGE was given", has)
	}
	tb.GetBuf().set(value)
	return nil
}
