package cluster

// The refusals here have OpenStack's wording, and both Apply and the API's handlers make them.

// InvalidInput is Neutron's refusal of an attribute's value.
func InvalidInput(attribute, format string, args ...any) *Error {
	return Errorf(Invalid, format, args...).WithLabel("Invalid input for " + attribute + ". Reason: ")
}

// InvalidOperation is Neutron's refusal of a request whose values do not fit together.
func InvalidOperation(format string, args ...any) *Error {
	return Errorf(Invalid, format, args...).WithLabel("Invalid input for operation: ")
}

// InvalidBalancer is a refusal in the words of Octavia's validation.
func InvalidBalancer(format string, args ...any) *Error {
	return Errorf(Invalid, format, args...).WithLabel("Validation failure: ")
}

// WrongState is Nova's refusal of an action that the server's state does not allow.
func WrongState(action string, id InstanceID, state VMState) *Error {
	return Errorf(Conflict, "Cannot '%s' instance %s while it is in vm_state %s", action, id, state).
		Plainly("The server %s cannot do this in its present state.", id)
}

// Busy is Nova's refusal of an action while the server has another task.
func Busy(action string, id InstanceID, task TaskState) *Error {
	return Errorf(Conflict, "Cannot '%s' instance %s while it is in task_state %s", action, id, task).
		Plainly("The server %s is busy.", id)
}
