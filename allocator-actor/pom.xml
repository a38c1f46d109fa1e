<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>allocator-actor</artifactId>
  <description>Extents, space pools, reserve policy, mount allocators.</description>
  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
  </dependencies>

  <properties><test.sources>src/test/java</test.sources></properties>
  <build><testSourceDirectory>${test.sources}</testSourceDirectory></build>

  <profiles>
    <!-- Benchmarks instead of tests: see src/jmh/java. -->
    <profile>
      <id>benchmarks</id>
      <properties><test.sources>src/jmh/java</test.sources></properties>
      <dependencies>
        <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId><scope>test</scope></dependency>
        <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><scope>test</scope></dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-compiler-plugin</artifactId>
            <executions>
              <execution>
                <id>default-testCompile</id>
                <configuration>
                  <annotationProcessors><annotationProcessor>org.openjdk.jmh.generators.BenchmarkProcessor</annotationProcessor></annotationProcessors>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>

</project>
