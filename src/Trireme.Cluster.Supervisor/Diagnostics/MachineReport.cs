namespace Trireme.Cluster.Diagnostics;

/// <summary>One machine's part of a support bundle, without the credentials that are on its disk.</summary>
/// <param name="Files">Text by relative path.</param>
/// <param name="Missing">What could not be collected, and why.</param>
public sealed record MachineReport(Dictionary<string, string> Files, Dictionary<string, string> Missing);

/// <summary>The limits of a <see cref="MachineReport"/>.</summary>
/// <param name="Tail">Lines of each log.</param>
/// <param name="LogBytes">Size of all logs together.</param>
/// <param name="Timeout">What is not collected by then is listed as missing.</param>
public sealed record ReportRequest(int Tail, long LogBytes, TimeSpan Timeout);
