// Replace each Mermaid code block with its diagram.
for (const block of document.querySelectorAll(".highlight-mermaid")) {
  const diagram = document.createElement("div");
  diagram.className = "mermaid";
  diagram.textContent = block.textContent;
  block.replaceWith(diagram);
}
mermaid.initialize({ startOnLoad: false, theme: "neutral" });
mermaid.run();
