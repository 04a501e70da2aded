package cluster

import "reflect"

// AuditedFieldNames returns every field that the changes of an event can have, by the type of its object.
func AuditedFieldNames() map[string][]string {
	all := map[string][]string{}
	for objectType, kind := range auditedTypes {
		for _, f := range kind.fields() {
			at := kind.record
			for _, index := range f.path {
				if at.Kind() == reflect.Pointer {
					at = at.Elem()
				}
				at = at.FieldByIndex(index).Type
			}
			value := reflect.New(at).Elem()
			new(filler).fill(value)
			for _, flat := range flattenValue(nil, f.name, value, false) {
				all[objectType] = append(all[objectType], flat.name)
			}
		}
	}
	return all
}
