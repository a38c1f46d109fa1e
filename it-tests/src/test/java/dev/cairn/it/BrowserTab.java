package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.Gson;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// A page in a [Chromium] that stays open, with a real pointer. It speaks the DevTools protocol over a pipe, so no port is open.
final class BrowserTab implements AutoCloseable {
    private static final Gson GSON = new Gson();

    private final Process browser;
    private final Map<String, Object> envelope = new HashMap<>(Map.of("id", 1));

    BrowserTab(Chromium chromium, Path profile) throws IOException {
        var command = new ArrayList<>(List.of("sh", "-c", "exec \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1", "-"));
        command.addAll(chromium.command(profile, "--remote-debugging-pipe", "--hide-scrollbars", "about:blank"));
        browser = new ProcessBuilder(command).start();
        var target = call("Target.createTarget", Map.of("url", "http://" + chromium.node() + "/")).get("targetId");
        envelope.put("sessionId", call("Target.attachToTarget", Map.of("targetId", target, "flatten", true)).get("sessionId"));
    }

    private JsonObject call(String method, Map<String, ?> parameters) throws IOException {
        envelope.putAll(Map.of("method", method, "params", parameters));
        browser.getOutputStream().write((GSON.toJson(envelope) + "\0").getBytes(StandardCharsets.UTF_8));
        browser.getOutputStream().flush();
        var reply = nextMessage();
        while (!reply.has("id")) {
            reply = nextMessage();
        }
        assertThat(reply.get("error")).as(method).isNull();
        return reply.getAsJsonObject("result");
    }

    private JsonObject nextMessage() throws IOException {
        var bytes = new ByteArrayOutputStream();
        for (int next = browser.getInputStream().read(); next != 0; next = browser.getInputStream().read()) {
            if (next < 0) {
                throw new IOException("the browser has ended");
            }
            bytes.write(next);
        }
        return GSON.fromJson(bytes.toString(StandardCharsets.UTF_8), JsonObject.class);
    }

    JsonElement evaluate(String script) throws IOException {
        var result = call("Runtime.evaluate", Map.of("expression", script, "returnByValue", true));
        assertThat(result.get("exceptionDetails")).as(script).isNull();
        return result.getAsJsonObject("result").get("value");
    }

    private JsonElement withElement(String selector, String function) throws IOException {
        return evaluate("(%s)(document.querySelector(%s))".formatted(function, GSON.toJson(selector)));
    }

    /// What a reader sees of the first such element.
    String text(String selector) throws IOException {
        return withElement(selector, "one => one?.checkVisibility() ? one.innerText : ''").getAsString();
    }

    String selection() throws IOException {
        return evaluate("getSelection().toString()").getAsString();
    }

    /// In pixels from the top of the page.
    int bottom(String selector) throws IOException {
        return withElement(selector, "one => Math.ceil(one.getBoundingClientRect().bottom + scrollY)").getAsInt();
    }

    void hover(String selector) throws IOException {
        mouse(selector, 0.5, "mouseMoved", "none");
    }

    void click(String selector) throws IOException {
        mouse(selector, 0.5, "mousePressed", "left");
        mouse(selector, 0.5, "mouseReleased", "left");
    }

    /// Drags the pointer over the element's first line.
    void select(String selector) throws IOException {
        mouse(selector, 0.01, "mousePressed", "left");
        mouse(selector, 0.99, "mouseMoved", "left");
        mouse(selector, 0.99, "mouseReleased", "left");
    }

    private void mouse(String selector, double across, String type, String button) throws IOException {
        var point = withElement(selector, "one => { one.scrollIntoView({block: 'nearest'}); const r = one.getClientRects()[0]; "
                + "return [r.x + r.width * " + across + ", r.y + r.height / 2]; }").getAsJsonArray();
        call("Input.dispatchMouseEvent", Map.of("type", type, "x", point.get(0), "y", point.get(1), "button", button, "clickCount", 1));
    }

    void resize(int width, int height) throws IOException {
        call("Emulation.setDeviceMetricsOverride", Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", false));
    }

    /// From the top of the page to just below the element.
    void screenshot(Path picture, String lastSelector) throws IOException {
        var clip = Map.of("x", 0, "y", 0, "width", evaluate("innerWidth"), "height", bottom(lastSelector) + 12, "scale", 1);
        var data = call("Page.captureScreenshot", Map.of("clip", clip, "captureBeyondViewport", true)).get("data");
        Files.write(picture, Base64.getDecoder().decode(data.getAsString()));
    }

    @Override
    public void close() {
        var helpers = browser.descendants().toList();
        browser.destroyForcibly().onExit().join();
        helpers.forEach(ProcessHandle::destroyForcibly);
    }
}
