package guest

// LibguestfsEnv returns the environment ("K=V") with which libguestfs boots the small guest's
// kernel, which need not be installed.
func LibguestfsEnv(cacheDir string) ([]string, error) {
	k, err := findKernel(kernelRoots(cacheDir)...)
	return []string{"SUPERMIN_KERNEL=" + k.image, "SUPERMIN_MODULES=" + k.modules}, err
}
