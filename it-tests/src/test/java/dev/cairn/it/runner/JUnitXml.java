package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import javax.xml.stream.XMLOutputFactory;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamWriter;

/// Writes a job's outcomes for CI servers. JUnit's own reporter would miss the linter, unlisted skips and JVMs that have died.
final class JUnitXml {
    private static final Pattern NOT_XML = Pattern.compile("[^\\t\\n\\x20-\\x{D7FF}\\x{E000}-\\x{FFFD}\\x{10000}-\\x{10FFFF}]");

    private JUnitXml() {}

    static void write(Path file, String job, List<Outcome> outcomes, Duration took) throws IOException {
        try (var out = Files.newBufferedWriter(file)) {
            XMLStreamWriter xml = XMLOutputFactory.newDefaultFactory().createXMLStreamWriter(out);
            xml.writeStartDocument("UTF-8", "1.0");
            xml.writeStartElement("testsuite");
            xml.writeAttribute("name", job);
            xml.writeAttribute("tests", Integer.toString(outcomes.size()));
            xml.writeAttribute("failures", Long.toString(Result.FAILED.countIn(outcomes)));
            xml.writeAttribute("errors", "0");
            xml.writeAttribute("skipped", Long.toString(Result.SKIPPED.countIn(outcomes)));
            xml.writeAttribute("time", seconds(took));
            for (Outcome outcome : outcomes) {
                writeCase(xml, job, outcome);
            }
            xml.writeEndDocument();
            xml.close();
        } catch (XMLStreamException e) {
            throw new IOException("cannot write " + file, e);
        }
    }

    private static void writeCase(XMLStreamWriter xml, String job, Outcome outcome) throws XMLStreamException {
        List<String> names = List.of(legal(outcome.test()).split("#", 2));
        xml.writeCharacters("\n");
        xml.writeStartElement("testcase");
        // Further passes run a class again, so only the job tells its runs apart.
        xml.writeAttribute("classname", job + "." + names.getFirst());
        xml.writeAttribute("name", names.getLast());
        xml.writeAttribute("time", seconds(outcome.took()));
        if (outcome.result() != Result.PASSED) {
            xml.writeStartElement(outcome.result() == Result.FAILED ? "failure" : "skipped");
            xml.writeAttribute("message", legal(outcome.reason()));
            xml.writeCharacters(legal(outcome.message()));
            xml.writeEndElement();
        }
        xml.writeEndElement();
    }

    private static String legal(String text) {
        return NOT_XML.matcher(text).replaceAll("?");
    }

    private static String seconds(Duration took) {
        return BigDecimal.valueOf(took.toMillis(), 3).toPlainString();
    }
}
