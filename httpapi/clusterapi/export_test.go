package clusterapi

// The OpenAPI description needs these request types.
type (
	TokenRequest  = tokenRequest
	RotateRequest = rotateRequest
	RevokeRequest = revokeRequest
)
