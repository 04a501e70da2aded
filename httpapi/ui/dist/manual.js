// The manual follows the theme that was chosen in the UI.
document.documentElement.dataset.theme = localStorage.getItem("kilonova.theme") ?? "system";
