"""Serves Horizon on a loopback port and uses it in Chromium. Exits with 1 if any page shows an error."""

import logging
import os
import socketserver
import sys
import threading
import traceback
import warnings
import wsgiref.simple_server

import yaml
from selenium import webdriver
from selenium.common.exceptions import TimeoutException, WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.ui import WebDriverWait

WAIT = 120  # seconds; the first page compiles the style sheets
problems = []
warnings.showwarning = lambda *args, **kwargs: None  # Horizon enables a thousand deprecation warnings.


class ProblemLog(logging.Handler):
    """Horizon hides many failed API calls behind an empty table, but it logs them."""

    def emit(self, record):
        text = record.getMessage()
        if record.name.startswith("scss"):  # Horizon's own style sheets
            return
        if record.levelno >= logging.ERROR or "Recoverable error" in text or text.startswith(("Not Found: /api", "Bad Request", "Forbidden")):
            problems.append(f"Horizon logged: {text} {record.exc_info[1] if record.exc_info else ''}")


class Server(socketserver.ThreadingMixIn, wsgiref.simple_server.WSGIServer):
    daemon_threads = True
    request_queue_size = 64


class QuietHandler(wsgiref.simple_server.WSGIRequestHandler):
    def log_message(self, *args):
        pass


def serve():
    """Starts Horizon and returns its address."""
    for name in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):  # The image client prefers them to Horizon's setting.
        os.environ.pop(name, None)
    os.environ["DJANGO_SETTINGS_MODULE"] = "openstack_dashboard.settings"
    from django.conf import settings
    from django.core.management import call_command
    from django.core.wsgi import get_wsgi_application
    from django.core.handlers.wsgi import WSGIRequest
    from django.http import Http404
    from django.views.static import serve as serve_file

    pages = get_wsgi_application()
    call_command("collectstatic", interactive=False, link=True, verbosity=0)
    logging.getLogger().addHandler(ProblemLog(logging.WARNING))

    def application(environ, start_response):
        path = environ["PATH_INFO"]
        if not path.startswith("/static/"):
            return pages(environ, start_response)
        try:
            response = serve_file(WSGIRequest(environ), path.removeprefix("/static/"), settings.STATIC_ROOT)
        except Http404:
            start_response("404 Not Found", [])
            return []
        start_response(f"{response.status_code} {response.reason_phrase}", [*response.items(), ("Cache-Control", "max-age=3600")])
        return response

    server = wsgiref.simple_server.make_server("127.0.0.1", 0, application, Server, QuietHandler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


class Browser:
    IDLE = """return document.readyState == 'complete' && (!window.jQuery || jQuery.active == 0) &&
        (!window.angular || !angular.element(document.body).injector() ||
         angular.element(document.body).injector().get('$http').pendingRequests.length == 0)"""

    def __init__(self, base):
        options = webdriver.ChromeOptions()
        for flag in ("--headless=new", "--no-sandbox", "--disable-gpu", "--window-size=1600,1400", "--ignore-certificate-errors",
                     "--user-data-dir=" + os.environ["HORIZON_DIR"] + "/chromium"):
            options.add_argument(flag)
        self.base, self.driver = base, webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)

    def until(self, condition):
        return WebDriverWait(self.driver, WAIT, ignored_exceptions=[WebDriverException]).until(condition)

    def all(self, selector):
        return self.driver.find_elements(By.CSS_SELECTOR, selector)

    def find(self, selector):
        return self.until(lambda _: next((e for e in self.all(selector) if e.is_displayed() and e.is_enabled()), None))

    def click(self, selector):
        self.until(lambda _: self.find(selector).click() or True)

    def fill(self, **fields):
        for name, text in fields.items():
            field = self.find(f"[name={name}]")
            field.clear()
            field.send_keys(text)

    def settle(self):
        """Waits for the page's requests, and records the errors that it shows."""
        self.until(lambda d: d.execute_script(self.IDLE))
        for alert in self.all(".alert-danger"):
            if alert.is_displayed():
                problems.append(f"{self.driver.current_url} shows: {alert.text}")

    def open(self, path):
        self.driver.get(path if path.startswith("http") else self.base + path)
        self.settle()
        if not self.all("#sidebar"):
            problems.append(f"{path} is not a page of the dashboard: {self.driver.title}")

    def submit(self):
        """Sends the open form and waits for the page that follows."""
        form = self.driver.current_url
        self.click("#content_body [type=submit]")
        self.until(lambda d: d.current_url != form)
        self.settle()

    SET_FIELD = """const [field, value] = arguments;
        field.value = field.options ? [...field.options].find(o => o.text.includes(value)).value : value;"""

    def send_form(self, path, **fields):
        """Sends a form whose fields are spread over steps or hidden behind styled menus."""
        self.open(path)
        for name, value in fields.items():
            field = self.all(f"#content_body form [name={name}]")[0]
            self.driver.execute_script(self.SET_FIELD, field, value)
        self.driver.execute_script("HTMLFormElement.prototype.submit.call(arguments[0].form)", field)
        self.until(lambda d: d.current_url != self.base + path)
        self.settle()

    def row(self, path, *words):
        """Reloads a table until it has a row with the words, and returns that row's link."""
        def found(_):
            self.open(path)
            rows = [r for r in self.all("tbody tr") if all(w in r.text for w in words)]
            return rows and rows[0].find_element(By.CSS_SELECTOR, "a[href]").get_attribute("href")
        return self.until(found)


def log_in(b):
    with open(os.environ["OS_CLIENT_CONFIG_FILE"]) as f:
        auth = yaml.safe_load(f)["clouds"]["kilonova"]["auth"]
    b.driver.get(b.base + "/auth/login/")
    b.fill(username=auth["username"], password=auth["password"])
    b.click("#loginBtn")
    b.find("#sidebar")


def create_user(b):
    b.open("/identity/users/create/")
    b.fill(name="ada", email="ada@example.org", password="a long password", confirm_password="a long password")
    b.submit()
    detail = b.row("/identity/users/", "ada@example.org")
    b.open(detail.replace("/detail/", "/update/"))
    b.fill(description="edited in Horizon")
    b.submit()
    return b.row("/identity/users/", "ada", "edited in Horizon")


def create_volume(b):
    b.open("/project/volumes/create/")
    b.fill(name="data-1", size="1")
    b.submit()
    return b.row("/project/volumes/", "data-1", "Available")


def create_server(b):
    """Goes through the launch dialog and keeps its defaults."""
    b.open("/project/instances/")
    b.click("#instances__action_launch-ng")
    b.find("#name").send_keys("web-1")
    for name in ("debian", "small"):
        b.settle()
        b.click(".modal-footer button.next")
        b.until(lambda _: next((
            row.find_element(By.CSS_SELECTOR, ".actions_column button").click() or True
            for row in b.all(".transfer-available tbody tr") if row.is_displayed() and name in row.text), False))
    b.click(".modal-footer button.finish")
    b.until(lambda _: not b.all(".modal-footer button.finish"))
    return b.row("/project/instances/", "web-1", "Active")


def create_router(b):
    """Creates a VXLAN network, and a router between it and the external network."""
    b.send_form("/admin/networks/create/", name="private", tenant_id="admin", network_type="VXLAN", segmentation_id="4242",
                subnet_name="private-v4", cidr="10.0.0.0/24")
    b.send_form("/project/routers/create/", name="gateway", external_network="lan")
    router = b.row("/project/routers/", "gateway", "Active", "lan")
    b.send_form(router.removeprefix(b.base) + "addinterface", subnet_id="private-v4")
    return router


def allocate_floating_ip(b):
    b.send_form("/project/floating_ips/allocate/", pool="lan", description="from Horizon")
    return b.row("/admin/floating_ips/", "192.0.2.", "from Horizon")


def check_topology(b):
    """The graph is drawn from data that the page requests later."""
    b.open("/project/network_topology/")
    for name in ("gateway", "private", "web-1"):
        b.until(lambda _: any(name in e.get_attribute("textContent") for e in b.all("#content_body svg text")))


def open_with_tabs(b, url):
    b.open(url)
    for i in range(len(b.all("#content_body .nav-tabs a"))):
        b.driver.execute_script("arguments[0].click()", b.all("#content_body .nav-tabs a")[i])
        b.settle()
    print("opened", url.removeprefix(b.base), flush=True)


def main():
    b = Browser(serve())
    try:
        log_in(b)
        details = [create_user(b), create_volume(b), create_server(b), b.row("/project/networks/", "lan")]
        print("created a user, a volume and a server", flush=True)
        details += [create_router(b), allocate_floating_ip(b), b.row("/project/networks/", "private", "10.0.0.0/24")]
        check_topology(b)
        print("created a network, a router and a floating IP", flush=True)
        panels = [a.get_attribute("href") for a in b.all("#sidebar a.openstack-panel")]
        if len(panels) < 25:
            problems.append(f"the menu has only {len(panels)} panels")
        for path in ("/project/routers/", "/project/floating_ips/", "/project/network_topology/", "/admin/routers/", "/admin/floating_ips/"):
            if b.base + path not in panels:
                problems.append(f"the menu lacks {path}")
        for url in panels + details:
            open_with_tabs(b, url)
        print(len(panels), "panels opened")
    except TimeoutException:
        traceback.print_exc()
        problems.append(f"{b.driver.current_url} did not get ready, and shows: {b.all('body')[0].text}")
    finally:
        b.driver.quit()
    for problem in problems:
        print("PROBLEM:", problem)
    return 1 if problems else 0


sys.exit(main())
